package view

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
)

// OffsetForTime finds the first visible match with a timestamp of at least ts.
func (p *Partition) OffsetForTime(ts int64, readCommitted bool, src Source, b *Budget) (Found, error) {
	p.begin(b)
	progress := &p.mu.byTime[isolation(readCommitted)]
	p.mu.Lock()
	t := *progress
	p.mu.Unlock()
	if t.since != ts || t.next == 0 || t.best.Found && !t.retained(t.best.Offset) {
		if b.await() != nil {
			return Found{}, ErrUnfinished
		}
		search := store.TimeSearch{Log: p.log, Request: b.request()}
		first, err := search.OffsetForTime(ts, src.limit(readCommitted))
		for pending := segment.AsPending(err); pending != nil; pending = segment.AsPending(err) {
			if b.awaitLoad(pending) != nil {
				return Found{}, ErrUnfinished
			}
			first, err = search.OffsetForTime(ts, src.limit(readCommitted))
		}
		if err != nil || !first.Found {
			return first, err
		}
		t = timeSearch{since: ts, next: first.Offset}
	}
	if t.best.Found {
		return t.best, nil
	}
	return p.resume(&t, progress, readCommitted, src, b)
}

// MaxTimestamp finds the first visible match with the largest timestamp.
func (p *Partition) MaxTimestamp(readCommitted bool, src Source, b *Budget) (Found, error) {
	p.begin(b)
	progress := &p.mu.byLargest[isolation(readCommitted)]
	p.mu.Lock()
	t := *progress
	p.mu.Unlock()
	if t.best.Found && !t.retained(t.best.Offset) {
		t = timeSearch{}
	}
	t.largest = true
	return p.resume(&t, progress, readCommitted, src, b)
}

// resume continues a search and stores it in progress, so that a client's retry does not start over.
func (p *Partition) resume(t, progress *timeSearch, readCommitted bool, src Source, b *Budget) (Found, error) {
	s, before := p.scan(readCommitted, src, b, t), t.best
	next, err := s.over(t.next, s.limit)
	if t.next = next; t.best != before {
		t.retained = s.retained
	}
	p.mu.Lock()
	*progress = *t
	p.coverLocked(next)
	p.mu.Unlock()
	switch {
	case errors.Is(err, errBudget), errors.Is(err, errOvertaken):
		return Found{}, ErrUnfinished
	case err != nil:
		return Found{}, err
	}
	return t.best, nil
}

// timeSearch finds the first visible match with a timestamp of at least since, or with the largest timestamp.
type timeSearch struct {
	since   int64
	largest bool

	next     kafkaproto.Offset // best is the result for the offsets before it
	best     Found
	retained retainedFunc // of the scan that found best

	candidate Found // best, including the current batch
}

func (t *timeSearch) record(b batch.Batch, r *batch.Record, m matches) {
	if m.count == 1 {
		t.candidate = t.best
	}
	if r.Timestamp >= t.since && (!t.candidate.Found || t.largest && r.Timestamp > t.candidate.Timestamp) {
		t.candidate = Found{Offset: r.Offset, Timestamp: r.Timestamp, Epoch: b.LeaderEpoch(), Found: true}
	}
}

func (t *timeSearch) batch(b batch.Batch, m matches) (bool, error) {
	if m.unreadable != nil { // counts as one match, so that a seek by time does not skip it
		t.record(b, &batch.Record{Offset: m.first, Timestamp: b.MaxTimestamp()}, m)
	}
	t.best = t.candidate
	return t.largest || !t.best.Found, nil
}
