package batch

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Filler returns a batch without records that occupies the offsets from base to base+lastOffsetDelta.
func Filler(base kafkaproto.Offset, lastOffsetDelta int32) Batch {
	b := NewBuilder(BuilderOptions{BaseOffset: base})
	b.SetLastOffsetDelta(lastOffsetDelta)
	out := make(Batch, HeaderSize)
	b.header(out)
	return out
}

// SetProducer replaces the producer fields and recomputes the CRC.
func (b Batch) SetProducer(p Producer) {
	binary.BigEndian.PutUint64(b[atProducerID:], uint64(p.ID))
	binary.BigEndian.PutUint16(b[atProducerEpoch:], uint16(p.Epoch))
	binary.BigEndian.PutUint32(b[atBaseSequence:], uint32(p.BaseSequence))
	b.seal()
}

// ClearTransactional takes the batch out of its transaction, so that it needs no marker, and recomputes the CRC.
func (b Batch) ClearTransactional() {
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(b.Attributes()&^transactionalBit))
	b.seal()
}

// ExtendedTo returns a copy of the batch with an earlier base offset, as if compaction had removed its first records.
// The records keep their offsets and timestamps, and the batch keeps its codec.
func (b Batch) ExtendedTo(base kafkaproto.Offset) (Batch, error) {
	if base > b.BaseOffset() || b.LastOffset()-base >= math.MaxInt32 {
		return nil, fmt.Errorf("the batch at offset %d cannot begin at offset %d", b.BaseOffset(), base)
	}
	o := BuilderOptions{
		BaseOffset: base, KeepOffsets: true, Codec: b.Codec(), LeaderEpoch: b.LeaderEpoch(),
		Producer:      &Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()},
		Transactional: b.IsTransactional(), Control: b.IsControl(), TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp(),
	}
	if horizon, ok := b.DeleteHorizon(); ok {
		o.DeleteHorizon = &horizon
	}
	out := NewBuilder(o)
	_, err := b.Walk(ReadLimit(), func(r *Record) (bool, error) {
		if r.Offset < b.BaseOffset() || r.Offset > b.LastOffset() {
			return false, fmt.Errorf("%w: offset %d is outside the batch at %d", ErrMalformed, r.Offset, b.BaseOffset())
		}
		moved := *r
		moved.OffsetDelta = int32(r.Offset - base)
		out.Add(moved)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	out.SetLastOffsetDelta(int32(b.LastOffset() - base))
	return out.Build()
}
