package remote

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/segment"
)

const (
	tableMagic   = "SLOB"
	tableVersion = 1
	// chunkBytes bounds a chunk of more than one batch. It is the default of max.partition.fetch.bytes.
	chunkBytes = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// tableHeader begins a table. The chunks and the aborted transactions follow.
type tableHeader struct {
	Magic           [4]byte
	Version         uint16
	Base, Next      kafkaproto.Offset
	Chunks, Aborted uint32
}

func (h *tableHeader) bodyBytes() int64 {
	return int64(h.Chunks)*int64(binary.Size(chunk{})) + int64(h.Aborted)*int64(binary.Size(segment.AbortedTxn{}))
}

// chunk describes consecutive batches that are downloaded and verified together.
type chunk struct {
	First, Next    kafkaproto.Offset
	Pos, Size      uint32
	MaxTimestamp   int64
	MaxTimestampAt kafkaproto.Offset
	CRC            uint32
}

func (c *chunk) end() int64 { return int64(c.Pos) + int64(c.Size) }

// table is the index of an object by offset and time, and the aborted transactions that overlap it.
type table struct {
	chunks  []chunk
	aborted []segment.AbortedTxn
}

// holding returns the index of the first chunk that ends after off.
func (t *table) holding(off kafkaproto.Offset) int {
	return sort.Search(len(t.chunks), func(i int) bool { return t.chunks[i].Next > off })
}

// at returns the index of the first chunk that ends after pos.
func (t *table) at(pos int64) int {
	return sort.Search(len(t.chunks), func(i int) bool { return t.chunks[i].end() > pos })
}

func (t *table) encode(base, next kafkaproto.Offset) ([]byte, error) {
	data, err := binary.Append(nil, binary.BigEndian, tableHeader{
		Magic: [4]byte([]byte(tableMagic)), Version: tableVersion, Base: base, Next: next,
		Chunks: uint32(len(t.chunks)), Aborted: uint32(len(t.aborted)),
	})
	if err == nil {
		data, err = binary.Append(data, binary.BigEndian, t.chunks)
	}
	if err == nil {
		data, err = binary.Append(data, binary.BigEndian, t.aborted)
	}
	return data, err
}

func checkCRC(section string, data []byte, want uint32) error {
	if got := crc32.Checksum(data, castagnoli); got != want {
		return kafkaproto.Corruptf("%s has CRC %08x, not %08x", section, got, want)
	}
	return nil
}

func decodeTable(data []byte, o *bucket.Object) (*table, error) {
	if err := checkCRC("the table", data, o.TableCRC); err != nil {
		return nil, err
	}
	var h tableHeader
	n, err := binary.Decode(data, binary.BigEndian, &h)
	if err != nil || string(h.Magic[:]) != tableMagic {
		return nil, kafkaproto.Corruptf("%d bytes are not a table", len(data))
	}
	if h.Version != tableVersion {
		return nil, fmt.Errorf("the object has format version %d, and this release reads version %d", h.Version, tableVersion)
	}
	chunks := int64(h.Chunks) * int64(binary.Size(chunk{}))
	if data = data[n:]; h.Base != o.Base || h.Next != o.Next || h.bodyBytes() != int64(len(data)) {
		return nil, kafkaproto.Corruptf("the table's header %+v does not match the manifest", h)
	}
	t := &table{chunks: make([]chunk, h.Chunks), aborted: make([]segment.AbortedTxn, h.Aborted)}
	if _, err := binary.Decode(data, binary.BigEndian, t.chunks); err != nil {
		return nil, err
	}
	if _, err := binary.Decode(data[chunks:], binary.BigEndian, t.aborted); err != nil {
		return nil, err
	}
	pos, from := int64(0), kafkaproto.Offset(0)
	for i, c := range t.chunks {
		if int64(c.Pos) != pos || c.Size < batch.HeaderSize || c.First < from || c.Next <= max(c.First, o.Base) || c.Next > o.Next {
			return nil, kafkaproto.Corruptf("chunk %d is out of place: %+v", i, c)
		}
		pos, from = c.end(), c.Next
	}
	if pos != o.Bytes {
		return nil, kafkaproto.Corruptf("the chunks have %d bytes, not %d", pos, o.Bytes)
	}
	return t, nil
}

// batches is the verified content of a chunk.
type batches struct {
	data   []byte
	starts []uint32 // of each batch in data, and the end
}

func decodeChunk(data []byte, c *chunk) (batches, error) {
	what := fmt.Sprintf("the chunk of offsets %d to %d", c.First, c.Next-1)
	if err := checkCRC(what, data, c.CRC); err != nil {
		return batches{}, err
	}
	out, next := batches{data: data, starts: []uint32{0}}, c.First
	for pos := 0; pos < len(data); {
		b, err := batch.First(data[pos:])
		if err != nil || b.BaseOffset() < next || b.NextOffset() <= b.BaseOffset() {
			return batches{}, kafkaproto.Corruptf("%s has no valid batch at byte %d", what, pos)
		}
		pos, next = pos+len(b), b.NextOffset()
		out.starts = append(out.starts, uint32(pos))
	}
	if next != c.Next {
		return batches{}, kafkaproto.Corruptf("%s ends at offset %d", what, next-1)
	}
	return out, nil
}

func (b batches) len() int { return len(b.starts) - 1 }

func (b batches) batch(i int) batch.Batch { return b.data[b.starts[i]:b.starts[i+1]:b.starts[i+1]] }

// holding returns the index of the first batch that ends after off.
func (b batches) holding(off kafkaproto.Offset) int {
	return sort.Search(b.len(), func(i int) bool { return b.batch(i).NextOffset() > off })
}

// from returns the index of the first batch that begins at or after a position in the chunk.
func (b batches) from(pos int64) int {
	return sort.Search(b.len(), func(i int) bool { return int64(b.starts[i]) >= pos })
}
