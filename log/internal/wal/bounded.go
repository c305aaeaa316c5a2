package wal

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// A checkpoint of more than queueSegments fills the queue of a device if it writes them at once.
	queueSegments = 128
	// SyncDepth is how many files a bounded checkpoint or a commit round syncs in parallel. They share the file system's journal commits.
	SyncDepth = 16
	// A checkpoint that is late and below scarceRate after a quarter of its segments lacks disk operations. Larger files
	// need fewer for each byte.
	scarceRate = 50e6

	// Commits may fill the active file to headStart percent of the way to lastPercent before the first segment is synced,
	// and to lastPercent before the checkpoint ends.
	headStart, lastPercent = 33, 92
	// maxHold is the longest wait of a round. It exceeds the delay that the admission of writes aims at, so writers slow down.
	maxHold = 250 * time.Millisecond
	// maxSpaceWait ends a round's waits for space, because the round may have fewer appends for the log than it expects.
	maxSpaceWait = 2 * time.Second
)

// allowance is how full the active file may get at the present stage of a checkpoint.
type allowance struct {
	percent atomic.Int64 // 0 for no limit
	left    atomic.Int64 // the segments that may not be synced yet; math.MaxInt64 while the checkpoint stalls
	changed chan struct{}
}

func (a *allowance) set(percent int64) {
	a.percent.Store(percent)
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// AwaitCheckpoint precedes a commit round. It waits while the active file fills faster than a bounded checkpoint frees the
// other one, and returns for how long.
func (l *Log) AwaitCheckpoint() time.Duration {
	if !l.isAhead() {
		return 0
	}

	began := l.o.Clock.Steady()
	late := make(chan struct{})
	defer l.o.Clock.AfterFunc(maxHold, func() { close(late) }).Stop()
	for l.isAhead() {
		select {
		case <-l.allowed.changed:
		case <-late:
			return maxHold
		}
	}
	return l.o.Clock.Steady() - began
}

// AwaitSpace precedes MakeSpace, with the number of appends that the round still has to add. If they would overflow, it waits
// for a bounded checkpoint that is about to free the other file, and returns for how long. It gives up after maxHold without progress.
func (l *Log) AwaitSpace(appends int) time.Duration {
	before := l.round.waited
	for l.round.waited < maxSpaceWait && l.paysToWait(appends) {
		began := l.o.Clock.Steady()
		if !l.awaitProgress() {
			l.allowed.left.Store(math.MaxInt64)
		}
		l.round.waited += l.o.Clock.Steady() - began
	}
	return l.round.waited - before
}

// paysToWait reports whether the checkpoint ends before the syncs of so many appends would, which get half of the disk meanwhile.
func (l *Log) paysToWait(appends int) bool {
	if !l.round.tight.Load() || l.allowed.percent.Load() == 0 || l.allowed.left.Load() > 2*int64(appends) {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.mu.active
	if f == nil || l.mu.standby != nil || f.used()+l.frameSizeLocked(MaxEntry) <= f.capacity() {
		return false
	}

	f.full = true // The checkpoint then takes no more pauses.
	l.load.observe(f)
	return true
}

func (l *Log) awaitProgress() bool {
	late := make(chan struct{})
	defer l.o.Clock.AfterFunc(maxHold, func() { close(late) }).Stop()
	select {
	case <-l.allowed.changed:
		return true
	case <-late:
		return false
	}
}

func (l *Log) isAhead() bool {
	allowed := l.allowed.percent.Load()
	return allowed > 0 && l.load.percent.Load() > allowed
}

// needsBound reports whether a syncfs for so many segments could keep commits from the disk for long. It also writes
// those of the active file, which must be large enough to outlast a slower checkpoint.
func (l *Log) needsBound(segments int) bool {
	if l.o.Priority == nil {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	active := l.mu.active
	if active == nil || active.capacity() < heavySize {
		return false
	}

	return max(segments, len(active.segments)) > queueSegments
}

// extendIfScarce takes a checkpoint that has reached segment i of n.
func (l *Log) extendIfScarce(s schedule, i, n int) {
	done := float64(i) / float64(n)
	took := (l.o.Clock.Steady() - s.began).Seconds()
	late := took > done*s.expected.Seconds()
	slow := done*float64(s.file.used()) < scarceRate*took
	if !s.heavy || i < n/4 || !late || !slow {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.mu.active; f != nil && !l.mu.scarce {
		l.mu.scarce = true
		l.extendLocked(f, n)
		l.load.observe(f)
	}
}

// syncBounded syncs a few segments at a time, so that a commit waits behind no more. A syncfs would also write each
// segment again that has had an append since its turn. The caller lifts the allowance once the file is ready.
func (l *Log) syncBounded(segments []Segment, s schedule) error {
	from := min(l.load.percent.Load(), lastPercent)
	from += (lastPercent - from) * headStart / 100

	syncs, ctx := errgroup.WithContext(context.Background())
	syncs.SetLimit(SyncDepth)
	next := 0
	for ; next < len(segments) && l.urgent.Load() == 0 && ctx.Err() == nil; next++ {
		l.allowed.left.Store(int64(len(segments) - next + SyncDepth))
		l.allowed.set(from + (lastPercent-from)*int64(next+1)/int64(len(segments)))
		if next%SyncDepth == 0 {
			l.awaitTurn(s, next, len(segments))
			l.extendIfScarce(s, next, len(segments))
			s.file.eraseStale(1 + (len(segments)-next)/SyncDepth)
		}

		seg := segments[next]
		syncs.Go(func() error {
			err := seg.Sync()
			if err != nil { // The owner must stop now, because its own sync of the segment could succeed.
				l.o.OnFailed(fmt.Errorf("write-ahead log: %w", err))
			}
			return err
		})
	}

	if err := syncs.Wait(); err != nil {
		return err
	}
	return l.syncAtOnce(segments[next:])
}
