package view

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The ends by isolation.
const (
	uncommitted = 0
	committed   = 1
)

func isolation(readCommitted bool) int {
	if readCommitted {
		return committed
	}
	return uncommitted
}

// How many offsets a search for the last match looks at first, and at most: each time it finds none it takes
// twice as many.
const (
	firstStep = 512
	mostStep  = 1 << 30
)

// endAt returns the offset after the last visible match, or the start if the log has none (V3).
func (p *Partition) endAt(readCommitted bool, src Source, b *Budget) (kafkaproto.Offset, error) {
	for {
		s := p.scan(readCommitted, src, b, nil)
		seen := p.newestSeen(readCommitted)
		found, err := s.lastMatch(max(seen+1, s.floor), s.limit)
		switch last := max(seen, found.last); {
		case errors.Is(err, errOvertaken):
		case err != nil:
			return 0, err
		case last >= 0:
			return last + 1, nil
		default:
			return p.startAt(s.floor, b)
		}
	}
}

// lastMatch searches [lo, top) backwards for the last visible match. It fails with errOvertaken if it would have to
// read below the scan's floor. A call that runs out of budget leaves its progress in the cache.
func (s *scan) lastMatch(lo, top kafkaproto.Offset) (newest, error) {
	find := &newest{from: lo, last: -1}
	s.to = find
	inRun, inUnknown := kafkaproto.Offset(1), kafkaproto.Offset(firstStep)
	for hi := top; hi > lo; {
		r, known := s.p.below(s.committed, hi)
		if known && r.last+1 < hi {
			hi = r.last + 1
			continue
		}
		if hi <= s.floor {
			return *find, errOvertaken
		}
		step := &inUnknown
		if known { // a run usually ends with a match
			step = &inRun
		}
		from := max(r.first, hi-*step, lo, s.floor)
		find.to = hi
		if _, err := s.over(from, hi); err != nil || find.last >= 0 {
			return *find, err
		}
		s.p.hide(s.committed, from, top)
		hi, *step = from, min(2**step, mostStep)
	}
	return *find, nil
}

// newest finds the last visible match in [from, to).
type newest struct {
	from, to kafkaproto.Offset
	last     kafkaproto.Offset // -1: none
	// transactional and unreadable describe the batch of last.
	transactional, unreadable bool

	candidate kafkaproto.Offset // in the current batch
}

func (n *newest) record(_ batch.Batch, r *batch.Record, m matches) {
	if m.count == 1 {
		n.candidate = -1
	}
	if r.Offset < n.to {
		n.candidate = max(n.candidate, r.Offset)
	}
}

func (n *newest) batch(b batch.Batch, m matches) (bool, error) {
	if m.unreadable != nil {
		n.candidate = min(m.last, n.to-1)
	}
	if n.candidate >= n.from {
		n.last, n.transactional, n.unreadable = n.candidate, b.IsTransactional(), m.unreadable != nil
	}
	return true, nil
}
