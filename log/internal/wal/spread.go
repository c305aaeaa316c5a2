package wal

import (
	"math"
	"sync/atomic"
	"time"
)

const (
	// spreadOver is the part of the active file, and of the time that it should take to fill, within which a checkpoint starts
	// all of its writes. The rest is left for the sync.
	spreadOver = 0.85
	// heavySize is the file size from which a file that fills quickly means a heavy load.
	heavySize = 16 << 20
)

// load is what a checkpoint knows of the commits, without waiting for their lock.
type load struct {
	percent    atomic.Int64  // how full the active file will be after another commit like the last
	awaited    atomic.Int64  // the percentage at which the checkpoint's next turn begins
	turn       chan struct{} // makes awaitTurn look again
	heavyUntil atomic.Int64  // on the monotonic clock
	growing    atomic.Bool   // by a checkpoint
	extending  atomic.Bool   // the last commit has extended a file that is far below its limit
}

// observe takes the active file, which may be nil. The caller holds Log.mu.
func (d *load) observe(f *file) {
	percent := int64(100)
	if f != nil && !f.full && !f.broken {
		percent = 100 * (f.used() + f.lastCommit) / f.capacity()
	}

	d.percent.Store(percent)
	if percent >= d.awaited.Load() {
		d.signal()
	}
}

func (d *load) signal() {
	select {
	case d.turn <- struct{}{}:
	default:
	}
}

// hurry ends the pauses of checkpoints, until the caller lowers urgent again.
func (l *Log) hurry() {
	l.urgent.Add(1)
	l.load.signal()
}

// Heavy reports whether checkpoints follow each other within seconds. Each of them writes the buffered appends of its segments.
func (l *Log) Heavy() bool { return int64(l.o.Clock.Steady()) < l.load.heavyUntil.Load() }

// schedule is the pace of a checkpoint: that at which the active file fills, and at least that of a file that fills within expected.
type schedule struct {
	began, expected time.Duration
	file            *file // that retires
	heavy           bool  // Heavy holds until maintainEvery after the last turn
}

// awaitTurn returns when segment i of n is due.
func (l *Log) awaitTurn(s schedule, i, n int) {
	if s.heavy {
		l.load.heavyUntil.Store(int64(l.o.Clock.Steady() + maintainEvery))
	}

	due := spreadOver * float64(i) / float64(n)
	wait := s.began + time.Duration(due*float64(s.expected)) - l.o.Clock.Steady()
	if l.o.Priority == nil || wait <= 0 {
		return
	}

	percent := int64(math.Ceil(100 * due))
	l.load.awaited.Store(percent)
	late := make(chan struct{})
	defer l.o.Clock.AfterFunc(wait, func() { close(late) }).Stop()
	for l.urgent.Load() == 0 && l.load.percent.Load() < percent {
		select {
		case <-l.load.turn:
		case <-late:
			return
		}
	}
}

// syncSpread writes the segments one after the other, and then syncs them. A commit thus waits behind one segment, and not behind all.
func (l *Log) syncSpread(segments []Segment, s schedule) error {
	if l.needsBound(len(segments)) {
		return l.syncBounded(segments, s)
	}
	if len(segments) <= fewSegments || l.o.Spreads != nil && !l.o.Spreads() {
		return l.syncAtOnce(segments)
	}
	for i, seg := range segments {
		l.awaitTurn(s, i, len(segments))
		if err := seg.StartWriteback(); err != nil {
			return err
		}
	}

	if l.needsBound(len(segments)) { // A load has begun meanwhile.
		return l.syncBounded(segments, schedule{file: s.file})
	}
	return l.o.SyncWritten(len(segments), func(i int) error { return segments[i].Sync() })
}
