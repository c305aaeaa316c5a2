package window

import (
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Never is later than every deadline.
const Never = int64(math.MaxInt64)

const lastOffset = kafkaproto.Offset(math.MaxInt64)

// Range is the offsets from First to Last, inclusive.
type Range struct{ First, Last kafkaproto.Offset }

// Len returns the number of offsets.
func (r Range) Len() int { return int(r.Last-r.First) + 1 }

func (r Range) clip(to Range) Range { return Range{max(r.First, to.First), min(r.Last, to.Last)} }

type status uint8

// The first three values are persisted.
const (
	available status = iota
	rejected         // awaits its dead letter
	exhausted        // reached the delivery limit and awaits its dead letter
	blocked          // an earlier record with the same key is unfinished
	acquired
	finished // never stored
)

// run is consecutive offsets in the same state.
type run struct {
	Range
	status     status
	deliveries int16
	// value is the LeaseID of an acquired run, the Cause of an exhausted one, and otherwise the wall time before which
	// it must not be delivered.
	value int64
}

// continues reports whether r can be merged into the run before it.
func (r run) continues(before run) bool {
	return r.First == before.Last+1 && r.status == before.status && r.deliveries == before.deliveries &&
		r.value == before.value && r.Last-before.First < maxRunLength
}

// packedRun holds a run in 16 bytes, because each delayed record needs its own.
type packedRun struct {
	first kafkaproto.Offset
	bits  uint64 // value (44), length-1 (12), deliveries (5), status (3)
}

const (
	maxValue      = 1<<44 - 1 // as a time, the year 2527
	maxRunLength  = 1 << 12
	maxDeliveries = 1<<5 - 1
	chunkRuns     = 128
)

func (r run) pack() packedRun {
	return packedRun{r.First, uint64(r.value)<<20 | uint64(r.Last-r.First)<<8 | uint64(r.deliveries)<<3 | uint64(r.status)}
}

func (p packedRun) last() kafkaproto.Offset {
	return p.first + kafkaproto.Offset(p.bits>>8%maxRunLength)
}

func (p packedRun) unpack() run {
	return run{Range{p.first, p.last()}, status(p.bits & 7), int16(p.bits >> 3 & maxDeliveries), int64(p.bits >> 20)}
}

// due returns when the run can be acquired, or Never unless it is available.
func (p packedRun) due() int64 {
	if status(p.bits&7) != available {
		return Never
	}
	return int64(p.bits >> 20)
}

// chunk is a non-empty part of a runList.
type chunk struct {
	runs []packedRun
	due  int64 // the earliest of its runs
}

func newChunk(runs []packedRun) chunk {
	c := chunk{runs, Never}
	for _, p := range runs {
		c.due = min(c.due, p.due())
	}
	return c
}

// search returns the index of the first run that ends at or after off.
func (c *chunk) search(off kafkaproto.Offset) int {
	return sort.Search(len(c.runs), func(i int) bool { return c.runs[i].last() >= off })
}

// runList is an ordered set of disjoint runs. Chunks keep updates local and let a search skip runs that are not due.
type runList struct {
	chunks  []chunk
	size    int           // runs
	offsets [finished]int // by status
	scratch []packedRun
}

// search returns the index of the first chunk that ends at or after off.
func (l *runList) search(off kafkaproto.Offset) int {
	return sort.Search(len(l.chunks), func(i int) bool {
		runs := l.chunks[i].runs
		return runs[len(runs)-1].last() >= off
	})
}

// push adds a run of any length after all others.
func (l *runList) push(r run) {
	l.offsets[r.status] += r.Len()
	for last := r.Last; r.First <= last; r.First = r.Last + 1 {
		r.Last = min(last, r.First+maxRunLength-1)
		if n := len(l.chunks); n == 0 || len(l.chunks[n-1].runs) >= chunkRuns {
			l.chunks = append(l.chunks, newChunk(nil))
		}
		c := &l.chunks[len(l.chunks)-1]
		l.size -= len(c.runs)
		c.runs = appendRun(c.runs, r)
		l.size += len(c.runs)
		c.due = min(c.due, r.pack().due())
	}
}

func appendRun(runs []packedRun, r run) []packedRun {
	if r.First > r.Last || r.status == finished {
		return runs
	}
	if n := len(runs); n > 0 && r.continues(runs[n-1].unpack()) {
		r.First, runs = runs[n-1].first, runs[:n-1]
	}
	return append(runs, r.pack())
}

// all yields the runs within a range, clipped to it.
func (l *runList) all(within Range) iter.Seq[run] { return l.dueBy(within, Never) }

// dueBy is like all, but omits the runs that are due after the given time.
func (l *runList) dueBy(within Range, at int64) iter.Seq[run] {
	return func(yield func(run) bool) {
		if within.First > within.Last {
			return
		}
		for i := l.search(within.First); i < len(l.chunks); i++ {
			c := &l.chunks[i]
			if c.due > at {
				continue
			}
			for _, p := range c.runs[c.search(within.First):] {
				if p.first > within.Last {
					return
				}
				if p.due() > at {
					continue
				}
				r := p.unpack()
				if r.Range = r.clip(within); !yield(r) {
					return
				}
			}
		}
	}
}

// earliestDue returns when the first available offset below end is due.
func (l *runList) earliestDue(end kafkaproto.Offset) int64 {
	due, n := Never, l.search(end)
	for i := range n {
		due = min(due, l.chunks[i].due)
	}
	if n < len(l.chunks) {
		for _, p := range l.chunks[n].runs {
			if p.first < end {
				due = min(due, p.due())
			}
		}
	}
	return due
}

// update replaces each run within a range by the result of change, which must keep the offsets and not use the list.
func (l *runList) update(within Range, change func(run) run) {
	for within.First <= within.Last {
		i := l.search(within.First)
		if i == len(l.chunks) {
			return
		}
		c := l.chunks[i]
		next := c.runs[len(c.runs)-1].last() + 1
		from := c.search(within.First)
		to, out := from, l.scratch[:0]
		for ; to < len(c.runs) && c.runs[to].first <= within.Last; to++ {
			r := c.runs[to].unpack()
			before, after := r, r
			r.Range = r.clip(within)
			before.Last, after.First = r.First-1, r.Last+1
			l.offsets[r.status] -= r.Len()
			if r = change(r); r.status != finished {
				l.offsets[r.status] += r.Len()
			}
			out = appendRun(appendRun(appendRun(out, before), r), after)
		}
		l.size += len(out) - (to - from)
		l.replace(i, slices.Replace(c.runs, from, to, out...))
		l.scratch, within.First = out, next
	}
}

// replace sets the runs of chunk i, and splits, merges or shrinks it as needed.
func (l *runList) replace(i int, runs []packedRun) {
	switch n := len(runs); {
	case n == 0:
		l.chunks = slices.Delete(l.chunks, i, i+1)
	case n > chunkRuns:
		l.chunks = slices.Replace(l.chunks, i, i+1, newChunk(slices.Clone(runs[:n/2])), newChunk(slices.Clone(runs[n/2:])))
	case i > 0 && len(l.chunks[i-1].runs)+n <= chunkRuns/2:
		l.chunks = slices.Replace(l.chunks, i-1, i+1, newChunk(slices.Concat(l.chunks[i-1].runs, runs)))
	case n < cap(runs)/4:
		l.chunks[i] = newChunk(slices.Clone(runs))
	default:
		l.chunks[i] = newChunk(runs)
	}
}
