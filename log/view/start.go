package view

import (
	"errors"
	"slices"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A consumer rests after the last match it has read, which can be far below the source's log start. A start that is
// too high resets that consumer. A start that is too low is unsafe as well: a view without matches reports it as its
// end, a new consumer adopts it, and a better informed leader rejects it later. So a replica never estimates. It
// reports either the exact start, on which all replicas agree, or 0, which later leaders accept (see missed).

// checkpoint is the view's start for a source whose log starts at source. A start of 0 means that no match was
// deleted or that the last one is unknown.
type checkpoint struct{ start, source kafkaproto.Offset }

// checkpoints are ordered by source. Those above the log start are prepared for a deletion that is about to happen.
type checkpoints []checkpoint

// above returns the index of the first checkpoint above logStart.
func (c checkpoints) above(logStart kafkaproto.Offset) int {
	return sort.Search(len(c), func(i int) bool { return c[i].source > logStart })
}

// before returns the closest checkpoint at or below logStart that follows from c.
func (c checkpoints) before(logStart kafkaproto.Offset) checkpoint {
	switch i := c.above(logStart); {
	case i < len(c) && 0 < c[i].start && c[i].start <= logStart:
		return checkpoint{start: c[i].start, source: logStart}
	case i > 0:
		return c[i-1]
	}
	return checkpoint{}
}

// dropBefore removes the checkpoints that current supersedes, and reports whether there were any.
func (c *checkpoints) dropBefore(current checkpoint) bool {
	n := c.above(current.source - 1)
	*c = slices.Delete(*c, 0, n)
	return n > 0
}

// Start is the offset after the last committed match that was deleted, or 0 if there is none or this replica cannot
// know it. It scans for as long as necessary; request handlers use StartWithin.
func (p *Partition) Start() kafkaproto.Offset {
	for {
		b := p.set.Budget()
		start, err := p.StartWithin(b)
		b.Done()
		if !errors.Is(err, ErrUnfinished) {
			return start
		}
	}
}

// StartWithin is Start with a budget. It fails with ErrUnfinished if the budget ends first.
func (p *Partition) StartWithin(b *Budget) (kafkaproto.Offset, error) {
	p.begin(b)
	start, err := p.startAt(p.log.StartOffset(), b)
	if errors.Is(err, errBudget) {
		err = ErrUnfinished
	}
	return start, err
}

// knownStart is the start as of the last checkpoint. It does not scan.
func (p *Partition) knownStart() kafkaproto.Offset {
	if p.replicasDiffer() {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.starts.before(p.log.StartOffset()).start
}

// missed reports whether a consumer at off has missed a deleted match. An earlier leader that did not know the
// start may have sent the consumer to offset 0, unless the deleted match was written in the current term.
func (p *Partition) missed(off, start kafkaproto.Offset) bool {
	return off < start && (off > 0 || !p.log.EverReplicated() || p.log.EpochOf(start-1) == p.log.Term())
}

// startAt returns the view's start for a source that starts at logStart, and records it as a checkpoint.
func (p *Partition) startAt(logStart kafkaproto.Offset, b *Budget) (kafkaproto.Offset, error) {
	if p.replicasDiffer() { // a match deleted here may never have been visible on the previous leader
		return 0, nil
	}
	for {
		p.mu.Lock()
		base := p.mu.starts.before(logStart)
		p.mu.Unlock()
		if base.source == logStart {
			return base.start, nil
		}
		start, doubtful, err := p.searchDeleted(base, logStart, b)
		if err != nil {
			return 0, err
		}
		if p.addCheckpoint(base, checkpoint{start: start, source: logStart}) {
			if doubtful { // after a crash the same search could succeed, and contradict the 0 reported now
				p.save()
			}
			return start, nil
		}
	}
}

// addCheckpoint records next, unless a concurrent search has superseded the base it was derived from.
func (p *Partition) addCheckpoint(base, next checkpoint) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.starts.before(next.source) != base {
		return false
	}
	p.mu.starts, p.mu.changed = slices.Insert(p.mu.starts, p.mu.starts.above(next.source), next), true
	return true
}

// searchDeleted finds the start from the records between base and logStart, as far as they are still on disk. Aborted
// matches do not count, because a read_committed consumer rests before them. doubtful means that the last candidate
// is undecodable or in an open transaction.
func (p *Partition) searchDeleted(base checkpoint, logStart kafkaproto.Offset, b *Budget) (
	start kafkaproto.Offset, doubtful bool, err error,
) {
	undecided := p.log.FirstUndecided()
	s := p.scan(true, Source{}, b, nil)
	s.deleted, s.floor, s.limit = true, p.log.FirstStored(), p.log.EndOffset()
	found, err := s.lastMatch(base.source, logStart)
	switch {
	case errors.Is(err, errOvertaken):
		return 0, false, nil
	case err != nil:
		return 0, false, err
	case found.last < 0:
		return base.start, false, nil
	case found.unreadable || found.transactional && found.last >= undecided:
		return 0, true, nil
	}
	return found.last + 1, false, nil
}
