package view

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
)

// How many bytes are read at a time: few where a match is known to be, as it may be all that is wanted.
const (
	pieceKnown   = 64 << 10
	pieceUnknown = 1 << 20
)

// taker receives the visible matches of a scan.
type taker interface {
	// record is called for each visible match in b; m already includes r. The match counts only once batch confirms it.
	record(b batch.Batch, r *batch.Record, m matches)
	// batch is called after a batch that has visible matches or cannot be decoded. false ends the scan after b, an
	// error ends it before b.
	batch(b batch.Batch, m matches) (more bool, err error)
}

var (
	// errFull ends a scan in front of a batch.
	errFull = errors.New("no space for the next batch")
	// errOvertaken ends a scan whose position was deleted while it ran.
	errOvertaken = errors.New("the records were deleted during the scan")
)

// scan looks through the source for one call.
type scan struct {
	p         *Partition
	committed bool // nothing of aborted transactions is visible
	deleted   bool // reads below the log start
	budget    *Budget
	matcher   *selector.Matcher
	to        taker

	retained     retainedFunc      // obtained before anything was read
	floor, limit kafkaproto.Offset // records in [floor, limit) can be visible
	stable       kafkaproto.Offset // transactions below it are decided
	// quiet is the offset from which the scan has passed no visible match.
	quiet kafkaproto.Offset
}

func (p *Partition) scan(readCommitted bool, src Source, b *Budget, to taker) *scan {
	return &scan{
		p: p, committed: readCommitted, budget: b, matcher: p.filter.Matcher(p.id.Partition, p.log.Schemas()), to: to,
		retained: p.log.TrackRemovals(), floor: p.log.StartOffset(), limit: src.limit(readCommitted), stable: src.LastStable,
	}
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// over goes through [from, to), and skips what is known to hold no match. A batch that crosses either bound is
// judged whole. It returns where the scan ended: at or after to, or where the taker, the budget or an error
// stopped it.
func (s *scan) over(from, to kafkaproto.Offset) (at kafkaproto.Offset, err error) {
	at = max(from, s.floor)
	s.quiet = at
	defer func() { s.p.hide(s.committed, s.quiet, at) }()
	for size, more := pieceKnown, true; at < to && more && err == nil; {
		next, known, until := s.p.next(s.committed, at)
		if next >= to {
			return to, nil
		}
		if s.budget.local && !s.deleted && next < s.p.log.LocalStart() {
			return next, errBudget
		}
		if err := s.budget.await(); err != nil {
			return next, err
		}
		if !known {
			planned, pending := s.p.plan(next, min(until, to), s.budget)
			if pending != nil {
				at, err = next, s.budget.awaitLoad(pending)
			}
			if planned || pending != nil {
				continue // an index has told where to look, or will
			}
		}
		if until = min(until, to); !known && until-next >= s.p.set.planFrom {
			size = pieceUnknown
		} else if next > at {
			size = pieceKnown
		}
		at, more, err = s.piece(next, until, size, !known)
		if pending := segment.AsPending(err); pending != nil {
			more, err = true, s.budget.awaitLoad(pending)
		}
		size = min(2*size, pieceUnknown)
	}
	return at, err
}

// locate finds about size bytes of whole batches from at on, and the aborted transactions among them.
func (s *scan) locate(at kafkaproto.Offset, size int) (rg store.Range, gone aborts, err error) {
	log := s.p.log
	if s.deleted {
		rg, err = log.ReadEntries(at, size, s.limit)
	} else {
		rg, err = log.Read(at, size, s.limit, true)
	}
	if err == nil && rg.Len > 0 {
		if gone.list, err = log.Aborted(rg.First, rg.Next); err == nil && rg.Replaced() {
			rg.Release()
			return s.locate(at, size)
		}
	}
	// Checked last: the list of aborted transactions is deleted with its segment.
	if s.deleted && at < log.FirstStored() || !s.deleted && at < log.StartOffset() {
		err = errOvertaken
	}
	return rg, gone, err
}

// piece reads whole batches from at on and judges those that begin before until. fresh means that the memo does
// not cover them yet.
func (s *scan) piece(at, until kafkaproto.Offset, size int, fresh bool) (next kafkaproto.Offset, more bool, err error) {
	rg, gone, err := s.locate(at, size)
	defer rg.Release()
	if err != nil {
		return at, false, err
	}
	if rg.Len == 0 || rg.First >= until { // compaction has removed the range
		s.budget.spend(headerCost)
		s.p.learn(at, until, nil)
		return until, true, nil
	}
	var buf []byte
	if rg.Len > pieceUnknown {
		reserved, err := memory.Reads.ReserveFor(s.budget.request(), rg.Len)
		if err != nil {
			return at, false, s.budget.endIfFull(err)
		}
		defer reserved.Release()
		buf = make([]byte, rg.Len)
	} else {
		pooled := buffers.Get().(*[]byte)
		defer buffers.Put(pooled)
		*pooled = slices.Grow((*pooled)[:0], rg.Len)
		buf = (*pooled)[:rg.Len]
	}
	if err = rg.ReadBatches(buf); err != nil {
		return at, false, fmt.Errorf("read %s at offset %d: %w", s.p.log.TP(), at, err)
	}
	return s.judge(buf, &gone, at, until, fresh)
}

// judge goes through the batches of a piece while the budget lasts. Where the memo knows which batches can match,
// the others are not decoded.
func (s *scan) judge(buf []byte, gone *aborts, at, until kafkaproto.Offset, fresh bool) (
	next kafkaproto.Offset, more bool, err error,
) {
	var runs []run
	wanted := at
	next, more = at, true
	_, err = batch.Scan(buf, func(pos int, b batch.Batch) (bool, error) {
		if b.BaseOffset() >= until || pos > 0 && !s.budget.lasts() {
			return false, nil
		}
		s.budget.spend(len(b))
		s.p.stats.Bytes.Add(int64(len(b)))
		if aborted := gone.hides(b); !b.IsControl() && b.LastOffset() >= wanted {
			all, visible, err := s.match(b, aborted && s.committed)
			if err == nil {
				more, err = s.take(b, visible, aborted, until)
			}
			if err != nil {
				return false, err
			}
			if !fresh {
				wanted, _, _ = s.p.next(s.committed, b.NextOffset())
			} else if all.count > 0 {
				runs = append(runs, all.run)
			}
		}
		at, next = min(at, b.BaseOffset()), b.NextOffset()
		return more, nil
	})
	if fresh {
		s.p.learn(at, next, runs)
	}
	return next, more, err
}

// take passes the visible matches of a batch to the taker, and records them in the cache.
func (s *scan) take(b batch.Batch, m matches, aborted bool, until kafkaproto.Offset) (more bool, err error) {
	s.quiet = min(s.quiet, max(b.BaseOffset(), s.floor))
	if m.count == 0 {
		return true, nil
	}
	if m.first >= until { // or a backward search would decode this batch for each step within it
		s.p.hide(s.committed, s.quiet, m.first)
	}
	s.quiet = m.last + 1
	if !s.deleted {
		s.p.saw(sighting{m.last, s.retained}, !aborted && m.last < s.stable)
	}
	return s.to.batch(b, m)
}

// aborts tells which batches belong to aborted transactions, as consumers find out: a list of where they
// began, and the markers in the log that end them.
type aborts struct {
	list []store.AbortedTxn
	open map[kafkaproto.ProducerID]struct{}
}

// hides takes the next batch into account, and reports whether it was aborted.
func (a *aborts) hides(b batch.Batch) bool {
	if len(a.list) == 0 && len(a.open) == 0 || !b.IsTransactional() {
		return false
	}
	for ; len(a.list) > 0 && a.list[0].FirstOffset <= b.LastOffset(); a.list = a.list[1:] { // sorted by first offset
		if a.open == nil {
			a.open = make(map[kafkaproto.ProducerID]struct{})
		}
		a.open[a.list[0].ProducerID] = struct{}{}
	}
	_, hidden := a.open[b.ProducerID()]
	if b.IsControl() {
		if m, err := b.Marker(); err == nil && m.Kind == batch.Abort {
			delete(a.open, b.ProducerID())
		}
	}
	return hidden
}
