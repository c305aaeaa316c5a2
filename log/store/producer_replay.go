package store

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/segment"
)

// replayKeeps is how many new producers a replay reads between two calls of forget, at least.
const replayKeeps = 20_000

// producerReplay feeds the batches of [from, to) to a producer state. It commits those below hw as it reads them, so
// that the state keeps no undo record for them.
type producerReplay struct {
	state        *producer.State
	from, to, hw kafkaproto.Offset
	nowMs        int64
	// onlyTransactions skips the other batches, and dates no producer.
	onlyTransactions bool
	// aborted receives the aborted transactions that end below hw, in the order of their markers.
	aborted func(segment.AbortedTxn) error
	// forget, if set, may remove idle producers. At least replayKeeps others have written since the given offset.
	forget func(before kafkaproto.Offset)

	// The offset and the number of producers after the last call of forget.
	forgotAt kafkaproto.Offset
	kept     int

	next kafkaproto.Offset // after the last batch
}

func (r *producerReplay) run(segs []*segment.Segment) error {
	r.next = r.from
	for _, seg := range segs {
		if err := r.segment(seg); err != nil {
			return err
		}
	}
	if r.next < r.to {
		r.state.MissedBatches()
	}
	return r.commit(r.hw)
}

func (r *producerReplay) segment(seg *segment.Segment) error {
	if seg.NextOffset() <= r.from || seg.Size() == 0 || seg.BaseOffset() >= r.to {
		return nil
	}
	pos, err := seg.Lookup(r.from)
	if err != nil {
		return err
	}

	_, err = seg.ScanHeaders(pos, func(h batch.Header, pos int64) error {
		if h.BaseOffset >= r.to {
			return errStop
		}
		if h.BaseOffset >= r.from && (h.BaseOffset > r.next || h.Count == 0) { // compaction was here
			r.state.MissedBatches()
		}
		r.next = max(r.next, h.LastOffset()+1)

		unwanted := r.onlyTransactions && !h.IsTransactional() && !h.IsControl()
		if h.BaseOffset < r.from || !h.HasProducer() || unwanted {
			return nil
		}

		p, err := describe(seg, h, pos)
		if err != nil {
			return cleaner.UnlessMalformed(err) // an imported log may have a marker that says nothing
		}
		return r.add(p)
	})
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}

func (r *producerReplay) add(p producer.Batch) error {
	var activeMs int64
	if !r.onlyTransactions {
		activeMs = max(r.nowMs, p.MaxTimestamp) // the clock may be behind at a start
	}
	r.state.Append(p, activeMs)

	if r.forget != nil && r.state.Len()-r.kept >= max(replayKeeps, r.kept/4) {
		r.forget(r.forgotAt)
		r.forgotAt = p.BaseOffset
		r.kept = r.state.Len()
	}
	return r.commit(min(r.hw, p.LastOffset()+1))
}

func (r *producerReplay) commit(hw kafkaproto.Offset) error {
	for _, c := range r.state.Commit(hw) {
		if !c.Aborted {
			continue
		}
		if err := r.aborted(abortedEntry(c)); err != nil {
			return err
		}
	}
	return nil
}

// describe is producer.Describe for a batch of which only the header was read; markers are read
// whole.
func describe(seg *segment.Segment, h batch.Header, pos int64) (producer.Batch, error) {
	if h.IsControl() {
		b, err := seg.ReadBatch(pos, nil)
		if err != nil {
			return producer.Batch{}, err
		}
		return producer.Describe(b)
	}
	return producer.Batch{
		Producer: h.ProducerID, Epoch: h.ProducerEpoch, BaseSequence: h.BaseSequence,
		BaseOffset:      h.BaseOffset,
		LastOffsetDelta: h.LastOffsetDelta, MaxTimestamp: h.MaxTimestamp,
		Transactional: h.IsTransactional(),
	}, nil
}
