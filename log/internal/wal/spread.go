package wal

import (
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// spreadOver is the part of the active file, and of the time that it should take to fill, within which a checkpoint starts
	// all of its writes. The rest is left for the sync.
	spreadOver = 0.85
	spreadStep = time.Millisecond
	// heavySize is the file size from which a file that fills quickly means a heavy load.
	heavySize = 16 << 20
)

// load is what a checkpoint knows of the commits, without waiting for their lock.
type load struct {
	percent    atomic.Int64 // how full the active file is
	heavyUntil atomic.Int64 // on the monotonic clock
	growing    atomic.Bool
}

// observe takes the active file, which may be nil. The caller holds Log.mu.
func (d *load) observe(f *file) {
	if f == nil || f.full || f.broken {
		d.percent.Store(100)
	} else {
		d.percent.Store(100 * f.used() / f.size)
	}
}

// Heavy reports whether checkpoints follow each other within seconds. Each of them writes the buffered appends of its segments.
func (l *Log) Heavy() bool { return int64(l.o.Clock.Steady()) < l.load.heavyUntil.Load() }

// syncSpread writes the segments one after the other, at the pace at which the active file fills, and then syncs them. A commit
// thus waits behind one segment, and not behind all. If commits slow down, the pace is that of a file that fills within expected.
// With heavy, Heavy holds until maintainEvery after the last write.
func (l *Log) syncSpread(segments []Segment, expected time.Duration, heavy bool) error {
	if len(segments) <= fewSegments || l.o.Spreads != nil && !l.o.Spreads() {
		return l.syncAtOnce(segments)
	}
	began := l.o.Clock.Steady()
	for i, seg := range segments {
		if heavy {
			l.load.heavyUntil.Store(int64(l.o.Clock.Steady() + maintainEvery))
		}
		due := spreadOver * float64(i) / float64(len(segments))
		for l.o.Priority != nil && l.urgent.Load() == 0 && float64(l.load.percent.Load()) < 100*due &&
			float64(l.o.Clock.Steady()-began) < float64(expected)*due {
			task.Pause(l.o.Clock, spreadStep, l.stop)
		}
		if err := seg.StartWriteback(); err != nil {
			return err
		}
	}
	return l.o.SyncWritten(len(segments), func(i int) error { return segments[i].Sync() })
}
