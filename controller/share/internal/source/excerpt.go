package source

import (
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/store"
)

const maxExcerpt = 64 << 10

// excerpt is an uncompressed copy of consecutive records of a batch. Key order delivers a batch in many small parts,
// and each would otherwise read and decompress all of it.
type excerpt struct {
	records batch.Batch
	span    window.Range  // records has every record of the stored batch in this range
	total   *atomic.Int64 // bytes in the excerpts of all readers

	lastBatch kafkaproto.Offset // the batch of the last delivery
	useless   bool              // an excerpt of that batch was too short for a delivery
}

// Forget frees the memory that the Reader keeps between calls.
func (r *Reader) Forget() {
	r.excerpt.total.Add(-int64(len(r.excerpt.records)))
	r.excerpt.records = nil
}

func (e *excerpt) covers(wanted window.Range) bool {
	return e.records != nil && e.span.First <= wanted.First && wanted.Last <= e.span.Last
}

// sameBatch returns the options for a batch that holds some records of b.
func sameBatch(b batch.Batch) batch.BuilderOptions {
	return batch.BuilderOptions{
		BaseOffset: b.BaseOffset(), LeaderEpoch: b.LeaderEpoch(), KeepOffsets: true,
		TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp(),
	}
}

// walkPart is like walk, but may leave out the records outside of wanted.
func (r *Reader) walkPart(one store.Range, wanted window.Range, visit func(batch.Batch, *batch.Record) bool) (work int, err error) {
	e := &r.excerpt
	if e.lastBatch != one.First {
		e.lastBatch, e.useless = one.First, false
	} else if r.rules.KeyOrder && !e.useless && !e.covers(wanted) {
		if work, err = r.takeExcerpt(one, wanted.First); err != nil {
			return work, err
		}
		e.useless = !e.covers(wanted)
	}
	var more int
	if e.covers(wanted) {
		more, err = e.records.WalkFor(&r.Turn, batch.ReadLimit(), func(rec *batch.Record) (bool, error) { return r.step(e.records, rec, visit) })
	} else {
		more, err = r.walk(one, visit)
	}
	return work + more, err
}

// takeExcerpt copies the records from an offset on. It copies nothing from a batch whose offsets do not ascend.
func (r *Reader) takeExcerpt(one store.Range, from kafkaproto.Offset) (int, error) {
	e := &r.excerpt
	if r.Forget(); e.total.Load() > int64(memory.MaxDecoded()/8) {
		return 0, nil
	}
	var builder *batch.Builder
	span, previous, ascends := window.Range{First: from, Last: one.Next - 1}, kafkaproto.Offset(-1), true
	work, err := r.walk(one, func(b batch.Batch, rec *batch.Record) bool {
		if builder == nil {
			builder = batch.NewBuilder(sameBatch(b))
		}
		switch ascends, previous = rec.Offset > previous, rec.Offset; {
		case rec.Offset < span.First || rec.Offset > span.Last:
		case builder.Size()+sizeOf(rec) > maxExcerpt:
			span.Last = rec.Offset - 1
		default:
			builder.Add(*rec)
		}
		return ascends
	})
	if err != nil || !ascends || builder == nil || builder.Len() == 0 {
		return work, err
	}
	e.span = span
	e.records, err = builder.Build()
	e.total.Add(int64(len(e.records)))
	return work, err
}
