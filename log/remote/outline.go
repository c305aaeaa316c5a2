package remote

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
)

// Outline derives the chunks of an object, with their CRCs, from the headers of its batches. The zero value has no batches.
type Outline struct {
	chunkBytes int // 0 is the default
	chunks     []chunk
	bytes      int64
	// firstNext and next are the ends of the first and the last batch.
	firstNext, next kafkaproto.Offset
	err             error
	// uncovered is scratch space for the start of a batch, which the batch's CRC does not cover.
	uncovered [21]byte
}

// Add appends a batch. PutObject reports a batch that does not fit.
func (o *Outline) Add(h batch.Header) {
	switch {
	case o.err != nil:
	case o.bytes+int64(h.Size()) > bucket.MaxObjectBytes:
		o.err = fmt.Errorf("the batches exceed %d bytes", int64(bucket.MaxObjectBytes))
	case h.BaseOffset < o.next || h.NextOffset() <= h.BaseOffset:
		o.err = fmt.Errorf("the batch of offsets %d to %d is out of order", h.BaseOffset, h.LastOffset())
	default:
		o.addToChunk(&h)
		o.bytes, o.firstNext, o.next = o.bytes+int64(h.Size()), cmp.Or(o.firstNext, h.NextOffset()), h.NextOffset()
	}
}

// addToChunk extends the last chunk, or a new one if that would become too large.
func (o *Outline) addToChunk(h *batch.Header) {
	if n := len(o.chunks); n == 0 || int(o.chunks[n-1].Size)+h.Size() > cmp.Or(o.chunkBytes, chunkBytes) {
		o.chunks = append(o.chunks, chunk{First: h.BaseOffset, Pos: uint32(o.bytes), MaxTimestamp: -1, MaxTimestampAt: h.LastOffset()})
	}
	be, c := binary.BigEndian, &o.chunks[len(o.chunks)-1]
	start := be.AppendUint32(be.AppendUint32(be.AppendUint64(o.uncovered[:0], uint64(h.BaseOffset)), uint32(h.Length)), uint32(h.LeaderEpoch))
	start = be.AppendUint32(append(start, byte(h.Magic)), h.CRC)
	c.CRC = joinCRC(crc32.Update(c.CRC, castagnoli, start), h.CRC, int64(h.Size()-len(start)))
	c.Next, c.Size = h.NextOffset(), c.Size+uint32(h.Size())
	if h.MaxTimestamp > c.MaxTimestamp {
		c.MaxTimestamp, c.MaxTimestampAt = h.MaxTimestamp, h.LastOffset()
	}
}

// describe checks the batches against the offsets of an object, and sets its size and largest timestamp.
func (o *Outline) describe(object *bucket.Object) error {
	if o.err == nil && len(o.chunks) > 0 && (o.firstNext <= object.Base || o.next > object.Next) {
		return fmt.Errorf("a batch of offsets %d to %d is outside of %d to %d", o.chunks[0].First, o.next-1, object.Base, object.Next-1)
	}
	object.Bytes, object.MaxTimestamp, object.MaxTimestampAt = o.bytes, -1, object.Base
	for _, c := range o.chunks {
		if c.MaxTimestamp > object.MaxTimestamp {
			object.MaxTimestamp, object.MaxTimestampAt = c.MaxTimestamp, c.MaxTimestampAt
		}
	}
	return o.err
}

// objectCRC returns the CRC-32C of a whole object from those of its sections.
func objectCRC(o *bucket.Object, chunks []chunk) (crc uint32) {
	for _, c := range chunks {
		crc = joinCRC(crc, c.CRC, int64(c.Size))
	}
	crc = joinCRC(crc, o.TableCRC, o.TableBytes)
	crc = joinCRC(crc, o.PostingsCRC, o.Size-o.Bytes-o.TableBytes-o.FilterBytes)
	return joinCRC(crc, o.FilterCRC, o.FilterBytes)
}

var (
	zeroBlock [4096]byte
	// blockFactor is x to the power of a block's bits. The highest bit of a CRC is its polynomial's constant term.
	blockFactor = ^crc32.Update(^uint32(1<<31), castagnoli, zeroBlock[:])
)

// joinCRC returns the CRC-32C of two consecutive byte strings from their CRCs and the size of the second. That is the
// first CRC times x to the power of the second string's bits, plus the second CRC. Zeros multiply faster, up to a block.
func joinCRC(first, second uint32, size int64) uint32 {
	const block = int64(len(zeroBlock))
	first = ^crc32.Update(^first, castagnoli, zeroBlock[:size%block])
	for n, factor := size/block, blockFactor; n > 0; n, factor = n/2, multiply(factor, factor) {
		if n%2 == 1 {
			first = multiply(first, factor)
		}
	}
	return first ^ second
}

// multiply returns the product of two polynomials, modulo that of CRC-32C.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b * (a >> 31)
		b = b>>1 ^ crc32.Castagnoli*(b&1)
	}
	return product
}
