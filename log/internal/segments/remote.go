package segments

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// Object is a Source that is not on this disk.
type Object interface {
	Source
	// Chunked is what Records returns.
	Chunked() lookup.Chunked
}

// remote confines the failures of an Object.
type remote struct{ Object }

// confine keeps only the text of a failure, because callers act on what they find in an error's chain.
func confine(err error) error {
	if err == nil || segment.AsPending(err) != nil {
		return err
	}
	kind := lookup.ErrStoreFailed
	if errors.Is(err, bucket.ErrNotFound) || kafkaproto.IsCorrupt(err) {
		kind = segment.ErrUnavailable
	}
	return fmt.Errorf("%w: %s", kind, err.Error())
}

// confineScan is confine for a scan, which passes the visitor's own error on.
func confineScan[T any](scan func(func(T, int64) error) error, visit func(T, int64) error) error {
	var own error
	err := scan(func(v T, pos int64) error {
		own = visit(v, pos)
		return own
	})
	if own != nil && errors.Is(err, own) {
		return own
	}
	return confine(err)
}

func (r remote) Read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error) {
	rg, err := r.Object.Read(off, limit, maxBytes, minOne)
	return rg, confine(err)
}

func (r remote) FindTime(ts int64, from kafkaproto.Offset) (batch.Header, int64, bool, error) {
	h, pos, found, err := r.Object.FindTime(ts, from)
	return h, pos, found, confine(err)
}

func (r remote) ScanHeaders(wanted func(Info) bool, visit func(batch.Header, int64) error) error {
	return confineScan(func(each func(batch.Header, int64) error) error { return r.Object.ScanHeaders(wanted, each) }, visit)
}

func (r remote) Aborted() ([]segment.AbortedTxn, error) {
	list, err := r.Object.Aborted()
	return list, confine(err)
}

func (r remote) Records() lookup.Segment { return remoteRecords{r.Chunked()} }

type remoteRecords struct{ lookup.Chunked }

func (r remoteRecords) ChunkAt(pos int64) (ask.Range, error) {
	offsets, err := r.Chunked.ChunkAt(pos)
	return offsets, confine(err)
}

func (r remoteRecords) Header(pos int64) (batch.Header, error) {
	h, err := r.Chunked.Header(pos)
	return h, confine(err)
}

func (r remoteRecords) Seek(off kafkaproto.Offset) (int64, error) {
	pos, err := r.Chunked.Seek(off)
	return pos, confine(err)
}

func (r remoteRecords) Before(pos, n int64) (int64, error) {
	at, err := r.Chunked.Before(pos, n)
	return at, confine(err)
}

func (r remoteRecords) Batch(pos int64, buf []byte) (batch.Batch, error) {
	b, err := r.Chunked.Batch(pos, buf)
	return b, confine(err)
}

func (r remoteRecords) Scan(from, to int64, visit func(batch.Batch, int64) error) error {
	return confineScan(func(each func(batch.Batch, int64) error) error { return r.Chunked.Scan(from, to, each) }, visit)
}

func (r remoteRecords) Index(f keyindex.Field) lookup.Index {
	if index := r.Chunked.Index(f); index != nil {
		return remoteIndex{index}
	}
	return nil
}

type remoteIndex struct{ lookup.Index }

func (r remoteIndex) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	found, err := r.Index.Find(dst, hash, limit, most)
	return found, confine(err)
}
