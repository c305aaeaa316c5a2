package view

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
)

// matches summarizes the matching records of one batch.
type matches struct {
	run   // the lowest and the highest offset
	count int32
	// unreadable is the error for consumers if the batch cannot be decoded. run then covers the batch (V8).
	unreadable error
}

func (m *matches) add(off kafkaproto.Offset) {
	if m.count++; m.count == 1 {
		m.run = run{off, off}
	}
	m.run = run{min(m.first, off), max(m.last, off)}
}

// match applies the filter to a batch. It returns all matches, and those that this scan may see.
func (s *scan) match(b batch.Batch, hidden bool) (all, visible matches, err error) {
	unreadable := s.p.knownUnreadable(b)
	if unreadable == nil {
		all, visible, err = s.decode(b, hidden)
		if err == nil {
			return all, visible, nil
		}
		if errors.Is(err, selector.ErrUnknownSchema) {
			return s.undecided(b, hidden)
		}
		if !errors.Is(err, batch.ErrMalformed) && !errors.Is(err, batch.ErrTooLarge) {
			return all, visible, fmt.Errorf("read %s: %w", s.p.log.TP(), err)
		}
		unreadable = s.p.reportUnreadable(b, err)
	}
	all = matches{run: run{b.BaseOffset(), b.LastOffset()}, count: 1, unreadable: unreadable}
	if hidden {
		return all, matches{}, nil
	}
	visible = all
	visible.first = max(visible.first, s.floor)
	return all, visible, nil
}

// undecided ends the scan before a batch with an unknown schema, as if the budget were spent (V9). A hidden batch is
// passed, and stays a candidate for other scans.
func (s *scan) undecided(b batch.Batch, hidden bool) (all, visible matches, err error) {
	if hidden {
		return matches{run: run{b.BaseOffset(), b.LastOffset()}, count: 1}, matches{}, nil
	}
	s.budget.awaitsSchema = true
	return all, visible, errBudget
}

func (s *scan) decode(b batch.Batch, hidden bool) (all, visible matches, err error) {
	seen, before, last := int64(0), s.matcher.Errors, b.LastOffset()
	decoded, err := b.WalkFor(s.budget.request(), batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		seen++
		if ok, err := s.matcher.Decide(r); !ok {
			return true, err
		}
		if r.Offset > last { // a consumer would skip the batches in between
			return false, fmt.Errorf("%w: record offset %d is after the last offset of its batch", batch.ErrMalformed, r.Offset)
		}
		all.add(r.Offset)
		if !hidden && r.Offset >= s.floor {
			visible.add(r.Offset)
			s.to.record(b, r, visible)
		}
		return true, nil
	})
	s.budget.spend(max(decoded-len(b), 0)) // the stored size is already counted
	s.p.stats.Scanned.Add(seen)
	s.p.stats.Matched.Add(int64(all.count))
	s.p.stats.Errors.Add(s.matcher.Errors - before)
	return all, visible, s.budget.endIfFull(err)
}

// again passes the visible matches of a batch that match has accepted to add.
func (s *scan) again(b batch.Batch, add func(*batch.Record) error) error {
	decoded, err := b.WalkFor(s.budget.request(), batch.ReadLimit(), func(r *batch.Record) (bool, error) {
		if ok, err := s.matcher.Decide(r); !ok || r.Offset < s.floor {
			return true, err
		}
		return true, add(r)
	})
	s.budget.spend(decoded)
	return s.budget.endIfFull(err)
}

// maxUnreadable bounds the undecodable batches that a partition remembers. Clients retry a failed fetch at once,
// and a remembered batch is not decompressed or logged again.
const maxUnreadable = 64

func (p *Partition) knownUnreadable(b batch.Batch) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.unreadable[b.BaseOffset()]
}

// reportUnreadable logs and remembers a batch that cannot be decoded, and returns the error for consumers. The code
// is INVALID_RECORD because clients may retry CORRUPT_MESSAGE without notifying the application.
func (p *Partition) reportUnreadable(b batch.Batch, cause error) error {
	remedy := fmt.Sprintf("seek to offset %d to skip the batch", b.NextOffset())
	if errors.Is(cause, batch.ErrTooLarge) {
		remedy = "raise sluice.memory.limit.bytes, or " + remedy
	}
	err := kafkaproto.Faultf(kerr.InvalidRecord, "cannot filter offsets %d to %d of %s: %v; %s",
		b.BaseOffset(), b.LastOffset(), p.log.TP(), cause, remedy)
	p.stats.Errors.Add(1)
	p.set.o.Logger.Warn("failed to decode a batch; consumers of the view stop there",
		"view", p.id.Topic.String(), "source", p.log.TP().String(), "error", err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.unreadable == nil || len(p.mu.unreadable) >= maxUnreadable {
		p.mu.unreadable = make(map[kafkaproto.Offset]error)
	}
	p.mu.unreadable[b.BaseOffset()] = err
	p.coverLocked(b.NextOffset())
	return err
}
