package remote

import (
	"bytes"
	"hash/crc32"
	"io"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/indexer"
	"github.com/sluicelog/sluice/log/keyindex"
)

// maxIndexParts bounds the filters of an object. Later batches are listed as unread, so every lookup reads them.
const maxIndexParts = 64

// keptIndex is the key index after the first pass. As a writer it takes the postings, and keeps them while they fit.
type keptIndex struct {
	filters  bytes.Buffer
	postings []byte
	size     int64
	crc      uint32
}

func (k *keptIndex) Write(block []byte) (int, error) {
	k.size, k.crc = k.size+int64(len(block)), crc32.Update(k.crc, castagnoli, block)
	if k.postings = append(k.postings, block...); k.size > memory.UploadIndexBytes() {
		k.postings = nil
	}
	return len(block), nil
}

// indexWriter builds the key index of an object in parts. A nil one builds none.
type indexWriter struct {
	w         *keyindex.Writer
	table     keyindex.Table
	addKeys   func(batch.Batch, int64) error
	parts     int
	partLimit int // entries
}

func newIndexWriter(filters, postings io.Writer, in Input) *indexWriter {
	if len(in.Fields) == 0 {
		return nil
	}
	// Sorting a table takes 16 bytes per entry.
	x := &indexWriter{w: keyindex.NewSplitWriter(filters, postings, in.Fields), partLimit: int(memory.UploadIndexBytes() / 16)}
	x.addKeys = indexer.Adder(&x.table, in.Fields, in.Schemas)
	return x
}

func (x *indexWriter) add(b batch.Batch, pos int64) error {
	if x == nil {
		return nil
	}
	if x.parts == maxIndexParts {
		x.table.AddUnread(uint32(pos))
		return nil
	}
	if err := x.addKeys(b, pos); err != nil || x.table.Len() < x.partLimit {
		return err
	}
	x.parts++
	defer x.table.Reset()
	return x.w.Add(&x.table)
}

func (x *indexWriter) close(o *bucket.Object) error {
	if x == nil {
		return nil
	}
	if err := x.w.Add(&x.table); err != nil {
		return err
	}
	return x.w.Close(indexIdentity(o))
}

func indexIdentity(o *bucket.Object) keyindex.Identity {
	return keyindex.Identity{Base: o.Base, Next: o.Next, Size: o.Bytes}
}
