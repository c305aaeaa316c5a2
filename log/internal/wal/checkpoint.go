package wal

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
)

const (
	// maxAge is how long a file stays active. It bounds how long deleted records remain in the log.
	maxAge        = 30 * time.Second
	maintainEvery = 5 * time.Second

	// fewSegments is how many segments are synced one by one even in a hurry.
	fewSegments = 8
)

var errStopped = errors.New("write-ahead log is closed")

// Maintain runs the checkpoints that are due and creates missing files.
func (l *Log) Maintain() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := l.checkpointIf(l.dueLocked); err != nil {
		return err
	}
	for _, name := range fileNames {
		if err := l.ensureFile(path.Join(l.o.Dir, name)); err != nil {
			return l.fail(err)
		}
	}
	return nil
}

func (l *Log) dueLocked(active *file) bool {
	old := l.o.Clock.Now().Sub(active.since) >= maxAge
	return active.full || active.broken || old && (active.holdsRecords() || l.mu.standby.holdsRecords())
}

// Urgency is how fast a checkpoint runs.
type Urgency uint8

const (
	// Background syncs one segment at a time, which leaves the disk to commits.
	Background Urgency = iota
	// Urgent syncs all segments at once.
	Urgent
)

// Release returns when the log durably holds no entry for a partition's segments up to last. That takes a checkpoint
// if it holds any now. The caller must keep new entries for these segments from being added.
func (l *Log) Release(urgency Urgency, last SegmentID) error {
	if !l.live.has(last.Partition) {
		return nil
	}
	covers := func(f *file) bool {
		if f != nil {
			for id := range f.segments {
				if id.Partition == last.Partition && id.Base <= last.Base {
					return true
				}
			}
		}
		return false
	}
	l.mu.Lock()
	live, err := covers(l.mu.active) || covers(l.mu.retiring), l.mu.err
	l.mu.Unlock()
	if !live || err != nil {
		return err
	}
	if urgency == Urgent {
		l.hurry()
		defer l.urgent.Add(-1)
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	return l.checkpointIf(covers)
}

// Bypass makes every later Add return false, and returns when the segments need no entry of the log.
func (l *Log) Bypass() error {
	l.mu.Lock()
	l.mu.bypassed = true
	l.mu.Unlock()

	l.hurry()
	defer l.urgent.Add(-1)
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	return l.checkpointIf(func(active *file) bool { return len(active.segments) > 0 })
}

// checkpointIf finishes a pending checkpoint, and then retires the active file if due returns true for it. The caller
// holds maintenance; due runs under mu.
func (l *Log) checkpointIf(due func(active *file) bool) error {
	m := &l.mu
	for range fileNames {
		m.Lock()
		if m.retiring == nil && m.active != nil && due(m.active) && l.commitLocked() == nil {
			if !m.active.full {
				m.frame = nil // the load is light, so free the buffer
			}
			l.rotateLocked()
		}
		f, err := m.retiring, m.err
		m.Unlock()
		if f == nil || err != nil {
			return err
		}
		if err := l.retire(f); err != nil {
			return l.fail(err)
		}
	}
	return nil
}

// retire syncs the segments that f covers and prepares f for reuse. It deletes a file that cannot be written.
func (l *Log) retire(f *file) error {
	l.load.growing.Store(l.isOutgrown(f))
	defer l.load.growing.Store(false)
	defer l.allowed.set(0)
	l.checkpointTime.Store(int64(l.timeFor(f)))
	defer l.checkpointTime.Store(0)

	segments := f.sortedSegments()
	filledIn := l.o.Clock.Now().Sub(f.since)
	busy := f.full && filledIn < f.busyWithin() // the other file will fill up as fast
	for len(segments) > 0 && !busy && !l.hurried() {
		var err error
		if l.o.Priority.Do(func() { err = segments[0].Sync() }); err != nil {
			return err
		}
		segments = segments[1:]
	}

	began := l.o.Clock.Steady()
	why := gate.Copy("the synced segments", l.syncSpread(segments, schedule{
		began:    began,
		expected: min(filledIn, f.busyWithin()),
		file:     f,
		heavy:    busy && f.capacity() >= heavySize,
	}))

	size, covered := l.nextSize(f, filledIn), f.segments
	if err := l.o.Gate.Pass(f.Name(), why, func() error { return l.prepare(f, size) }); err != nil {
		return err
	}
	l.checkpoints.Add(1)
	for id := range covered {
		l.live.add(id.Partition, -1)
	}
	return nil
}

// ActiveTime returns how long the disk may need to sync the segments that the active file covers.
func (l *Log) ActiveTime() time.Duration { return time.Duration(l.activeTime.Load()) }

func (l *Log) timeFor(f *file) time.Duration {
	return f.checkpointTime(time.Duration(l.perMiB.Load()), l.o.Clock.Now().Sub(f.since))
}

// checkpointTime estimates how long the disk needs for the bytes of f, from the time for a MiB of zeros. A file that commits
// extend gets no zeros, so only the time in which it has filled bounds the rate, down to 1 MiB/s. A few segments
// fill their pieces early, and so leave little to a checkpoint.
func (f *file) checkpointTime(perMiB, filledIn time.Duration) time.Duration {
	usedMiB := f.used() >> 20
	if f.limit > 0 && usedMiB > 0 && len(f.segments) >= manySegments {
		perMiB = max(perMiB, min(filledIn/time.Duration(usedMiB), time.Second))
	}
	return perMiB * time.Duration(usedMiB)
}

// hurried reports whether a caller waits for the checkpoint, or the active file may fill up before it ends.
func (l *Log) hurried() bool {
	if l.urgent.Load() > 0 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.mu.active
	return f == nil || f.full || f.used() > f.capacity()/2 || l.o.Clock.Now().Sub(f.since) >= maxAge
}

func (l *Log) syncAtOnce(segments []Segment) error {
	if len(segments) > fewSegments {
		return l.o.SyncMany(len(segments), func(i int) error { return segments[i].Sync() })
	}
	for _, seg := range segments {
		if err := seg.Sync(); err != nil {
			return err
		}
	}
	return nil
}

func compareIDs(a, b SegmentID) int {
	return cmp.Or(bytes.Compare(a.Partition.Topic[:], b.Partition.Topic[:]),
		cmp.Compare(a.Partition.Partition, b.Partition.Partition), cmp.Compare(a.Base, b.Base))
}

// sortedSegments has a fixed order, so that a simulation is repeatable.
func (f *file) sortedSegments() []Segment {
	segments := make([]Segment, 0, len(f.segments))
	for _, id := range slices.SortedFunc(maps.Keys(f.segments), compareIDs) {
		segments = append(segments, f.segments[id])
	}
	return segments
}

// prepare kills the frames of f, gives it the new size and puts it into service.
//
// It erases only what the use before last left beyond the last one's end. The next use overwrites the rest, so a
// steady load writes no zeros.
func (l *Log) prepare(f *file, size int64) error {
	f.zeroed = &l.zeroed
	began, zeroedBefore := l.o.Clock.Steady(), l.zeroed.Load()
	l.maintenance.generation++
	err := errors.Join(f.writeHeader(l.maintenance.generation, l.o.MayCompress != nil && l.o.MayCompress()),
		f.zero(f.end, min(f.staleEnd, size)), f.zero(f.size, size))
	if err == nil && size < f.size {
		err = f.Truncate(size)
	}
	if err != nil || f.broken {
		return l.abandon(f, err)
	}
	if err := errors.Join(f.Sync(), l.o.Pair.Advance()); err != nil {
		return err
	}
	if zeroedMiB := (l.zeroed.Load() - zeroedBefore) >> 20; zeroedMiB > 0 {
		l.perMiB.Store(int64(l.o.Clock.Steady()-began) / zeroedMiB)
	}
	l.size.Add(size - f.size)
	l.mu.Lock()
	defer l.mu.Unlock()
	f.stale, f.segments, f.since = f.segments, make(map[SegmentID]Segment), l.o.Clock.Now()
	f.size, f.staleEnd, f.end, f.saved, f.full = size, min(f.end, size), firstFrame, 0, false
	f.limit, f.lastCommit = 0, 0
	if l.mu.retiring = nil; l.mu.active == nil {
		l.mu.active = f
	} else {
		l.mu.standby = f
	}
	l.o.Jobs.Report(preparation, nil)
	return nil
}

// abandon durably deletes a file whose entries are no longer needed.
func (l *Log) abandon(f *file, cause error) error {
	l.postpone(cause)
	_ = f.Close() // its contents no longer matter
	if err := errors.Join(unlessMissing(l.o.FS.Remove(f.Name())), l.o.FS.SyncDir(l.o.Dir), l.o.Pair.Advance()); err != nil {
		return err
	}
	l.size.Add(-f.size)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.retiring = nil
	return nil
}

var preparation = jobs.Job{Name: "wal_preparation"}

func (l *Log) postpone(cause error) {
	l.maintenance.retryAt = l.o.Clock.Now().Add(maxAge)
	if cause != nil {
		l.o.Jobs.Report(preparation, cause)
		l.o.Logger.Warn("failed to prepare a write-ahead log file; small appends are slower until a retry succeeds",
			"error", cause)
	}
}

// ensureFile creates the named file if it is needed and the disk has space. Only a failed sync is an error.
func (l *Log) ensureFile(name string) error {
	l.mu.Lock()
	needed := l.mu.wanted && !l.mu.bypassed && !slices.ContainsFunc([]*file{l.mu.active, l.mu.standby, l.mu.retiring},
		func(f *file) bool { return f != nil && f.Name() == name })
	l.mu.Unlock()
	if !needed || l.o.Clock.Now().Before(l.maintenance.retryAt) {
		return nil
	}
	size := l.nextSize(&file{}, 0)
	if size <= firstFrame {
		return nil
	}
	var f *file
	err := l.o.FS.MkdirAll(l.o.Dir, 0o755)
	if err == nil {
		f, err = createFile(l.o.FS, name)
	}
	if err != nil {
		l.postpone(err)
		return nil
	}
	l.size.Add(f.size)
	if err = errors.Join(l.o.FS.SyncDir(l.o.Dir), l.o.FS.SyncDir(path.Dir(l.o.Dir))); err == nil {
		err = l.prepare(f, size)
	}
	if err != nil {
		_ = f.Close() // the sync error is the one to report
	}
	return err
}
