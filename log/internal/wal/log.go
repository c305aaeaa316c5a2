package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/vfs"
)

// DirName is the directory of the log within a data directory.
const DirName = "wal"

// Segment is a file whose appends the log covers until a checkpoint.
type Segment interface {
	// Sync makes the file's contents durable, or else its deletion.
	Sync() error
	// StartWriteback passes the file's contents to the file system, and starts to write them to disk.
	StartWriteback() error
}

// Options configure a Log.
type Options struct {
	FS     vfs.FS
	Dir    string
	Clock  clock.Clock
	Logger *slog.Logger
	Gate   *gate.Gate
	Pair   *Pair // nil unless Dir is outside the data directory
	// MaxBytes limits both files together; 0 sizes them by the number of segments.
	MaxBytes int64
	// MayCompress reports whether the feature level allows compressed entries. Each file asks once for each use.
	MayCompress func() bool
	// Compress reports whether the next entry is worth compressing. Only MayCompress enables it.
	Compress func() bool
	// Spreads reports whether Segment.StartWriteback has an effect. nil means that it has.
	Spreads func() bool
	// Reserve is free disk space that the log does not grow into.
	Reserve int64
	// OwnVolume means that nothing else needs the space of the disk.
	OwnVolume bool
	// SyncMany has the effect of calling sync for 0 to n-1, as fast as the disk allows.
	SyncMany func(n int, sync func(i int) error) error
	// SyncWritten is SyncMany for segments after their StartWriteback. It may leave out their later appends.
	SyncWritten func(n int, sync func(i int) error) error
	// Priority slows down a checkpoint that has time. Without it, as in a simulation, a checkpoint never pauses.
	Priority *pace.Priority
	// OnFailed is called when a background checkpoint fails, possibly several times.
	OnFailed func(error)
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Stats describes the write-ahead log since New.
type Stats struct {
	Commits, WrittenBytes, Checkpoints int64
	// Overflows counts the segment syncs that were needed because the write-ahead log had no space.
	Overflows int64
	// SavedBytes is what compression has saved.
	SavedBytes int64
	// Size is its current disk space in bytes.
	Size int64
	// DiskFull is set by the owner if the log has a directory of its own, whose volume is nearly full.
	DiskFull bool
	// Load is set by the owner too.
	Load Load
}

// Load describes all appends of the owner, whether the log has copied them or not.
type Load struct {
	Bytes int64
	// Saturated means that the disk has no capacity left.
	Saturated bool
	// DataDir and OwnDir are where they are written. OwnDir is empty if the log is within DataDir.
	DataDir, OwnDir string
	// Syncs are those that a client or a leader has waited for.
	Syncs Syncs
	// Rounds includes the background ones.
	Rounds Rounds
}

// Rounds counts the commit rounds that have synced anything.
type Rounds struct {
	Count int64
	Time  time.Duration
	// These count the rounds that have made appends durable, by their route.
	ViaWAL, ViaSegments, ViaBoth int64
	// CheckpointWait is the time in AwaitCheckpoint and AwaitSpace, which Time omits.
	CheckpointWait time.Duration
}

// Syncs counts commit rounds. A slow one has taken long, and not because of its bytes.
type Syncs struct {
	Count, Slow int64
	Time        time.Duration
}

// Log is a write-ahead log. One goroutine at a time calls Add, Commit and Discard.
type Log struct {
	commits, written, saved, checkpoints, overflows, size atomic.Int64 // see Stats
	zeroed, checkpointTime, activeTime                    atomic.Int64
	perMiB                                                atomic.Int64 // the time of the last zeros of at least that size, or 0

	o          Options
	wake, stop chan struct{}
	running    sync.WaitGroup
	urgent     atomic.Int32 // callers that wait for a checkpoint
	live       liveCounts
	load       load
	allowed    allowance
	round      roundState

	maintenance struct {
		ioMutex
		generation uint64
		retryAt    time.Time // of creating a file
	}

	mu struct {
		ioMutex
		active, standby, retiring *file     // at most two are set
		frame                     []byte    // entries for the next commit, after space for the frame header
		saved                     int       // what compression has saved in frame
		pending                   []Segment // their segments
		demand                    int       // the bytes that Add was offered in this round, since the last commit
		scarce                    bool      // the checkpoints of this bulk load lack disk operations
		wanted                    bool      // Add was called, so the files are needed
		bypassed                  bool      // see Bypass
		err                       error
	}
}

// ioMutex is a lock that is held across disk I/O. Unlike a sync.Mutex, it lets testing/synctest advance time while
// a goroutine waits for a stalled disk.
type ioMutex chan struct{}

func (m ioMutex) Lock()   { m <- struct{}{} }
func (m ioMutex) Unlock() { <-m }

// liveCounts counts each partition's segments in both files. It lets Release return without waiting for a commit.
type liveCounts struct {
	mu     sync.Mutex
	counts map[kafkaproto.PartitionID]int
}

func (c *liveCounts) add(id kafkaproto.PartitionID, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = make(map[kafkaproto.PartitionID]int)
	}
	if c.counts[id] += n; c.counts[id] == 0 {
		delete(c.counts, id)
	}
}

func (c *liveCounts) has(id kafkaproto.PartitionID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[id] > 0
}

// New returns a log for a directory that holds none. It creates its files in the background after the first Add.
func New(o Options) *Log {
	if o.MaxBytes != 0 {
		o.MaxBytes = max(o.MaxBytes, 4*firstFrame)
	}
	l := &Log{o: o, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	l.mu.ioMutex, l.maintenance.ioMutex = make(ioMutex, 1), make(ioMutex, 1)
	l.allowed.changed = make(chan struct{}, 1)
	l.load.turn = make(chan struct{}, 1)
	l.load.heavyUntil.Store(math.MinInt64)
	return l
}

// Add copies e into the next commit. If it returns false, the caller must sync the segment instead. The segment's
// directory entry and its bytes before e.Position must already be durable, in the segment or in this log.
func (l *Log) Add(e Entry, seg Segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.bypassed {
		return false
	}

	l.noteDemandLocked(len(e.Data))
	m, f := &l.mu, l.mu.active
	used := max(len(m.frame), frameHeaderSize)
	plain := used + entryHeaderSize + len(e.Data)
	need := l.frameSizeLocked(len(e.Data))
	if !l.fitsLocked(need) {
		l.overflows.Add(1)
		return false
	}
	if need > int64(cap(m.frame)) {
		m.frame = append(alignedBuffer(min(2*need, maxFrameSize))[:0], m.frame...)
	}
	if f.compressed && !e.Dense && l.o.Compress() {
		m.frame = appendCompressed(m.frame[:used], e)
		m.saved += plain - len(m.frame)
	} else {
		m.frame = appendEntry(m.frame[:used], e)
	}
	m.pending = append(m.pending, seg)
	if len(f.segments) == 0 {
		l.kick() // the timer may be off
	}
	if f.segments[e.Segment] == nil {
		l.live.add(e.Segment.Partition, 1)
	}
	f.segments[e.Segment] = seg
	return true
}

func (l *Log) fitsLocked(frameSize int64) bool {
	m, f := &l.mu, l.mu.active
	if !m.wanted {
		m.wanted = true
		l.kick()
	}
	if f == nil || f.broken || m.err != nil || frameSize > maxFrameSize {
		return false
	}
	if f.used()+frameSize > f.capacity() {
		f.full = true
		l.load.observe(f)
		l.kick()
		return false
	}
	return true
}

// Commit makes the added entries durable.
func (l *Log) Commit() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.commitLocked(); err != nil {
		return err
	}
	if f := l.mu.active; f != nil && f.full && l.mu.standby != nil {
		l.rotateLocked()
		l.kick()
	}
	return nil
}

// Discard drops the added entries. The caller has synced their segments.
func (l *Log) Discard() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.discardLocked()
}

func (l *Log) discardLocked() {
	l.mu.demand = 0
	clear(l.mu.pending)
	l.mu.frame, l.mu.pending, l.mu.saved = l.mu.frame[:0], l.mu.pending[:0], 0
}

func (l *Log) commitLocked() error {
	m, f := &l.mu, l.mu.active
	if m.err != nil || len(m.pending) == 0 {
		return m.err
	}
	defer l.discardLocked()
	frame := sealFrame(m.frame, f.salt, f.end)
	size, plain := int64(len(frame)), wholeBlocks(int64(len(m.frame)+m.saved))
	_, err := f.WriteAt(frame, f.end)
	f.end, f.saved = f.end+size, f.saved+plain-size
	if err != nil { // a copy-on-write file system needs free space even to overwrite
		l.o.Logger.Warn("failed to write to the write-ahead log; syncing segments directly; check the disk", "error", err)
		f.broken = true
		l.kick()
		return l.failLocked(l.syncAtOnce(m.pending))
	}

	l.load.extending.Store(f.end > f.size && 2*f.size <= f.limit)
	if f.end > f.size {
		l.size.Add(f.end - f.size)
		f.size = f.end
	}

	f.lastCommit = plain
	f.full = f.full || f.used()+2*plain > f.capacity()
	l.load.observe(f)
	l.activeTime.Store(int64(l.timeFor(f)))
	l.commits.Add(1)
	l.written.Add(size)
	l.saved.Add(int64(m.saved))
	return l.failLocked(f.Sync())
}

// rotateLocked starts to retire the active file. No entries are pending, and no other file is retiring.
func (l *Log) rotateLocked() {
	m := &l.mu
	m.retiring, m.active, m.standby = m.active, m.standby, nil
	l.load.observe(m.active)
	l.activeTime.Store(0)
	if m.active == nil {
		return
	}

	m.active.since = l.o.Clock.Now()
	if m.retiring.full && m.retiring.limit > 0 {
		l.extendLocked(m.active, len(m.retiring.segments))
	} else {
		m.scarce = false
	}
}

// failLocked records the first error, if any, and returns it.
func (l *Log) failLocked(err error) error {
	if err != nil && l.mu.err == nil {
		l.mu.err = fmt.Errorf("write-ahead log: %w", err)
	}
	return l.mu.err
}

func (l *Log) fail(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failLocked(err)
}

// Stats never waits for the disk.
func (l *Log) Stats() Stats {
	return Stats{Commits: l.commits.Load(), WrittenBytes: l.written.Load(), Checkpoints: l.checkpoints.Load(),
		Overflows: l.overflows.Load(), SavedBytes: l.saved.Load(), Size: l.size.Load()}
}

// Unsynced returns the number of segments that the next checkpoint will sync.
func (l *Log) Unsynced() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.active == nil {
		return 0
	}
	return len(l.mu.active.segments)
}

func (l *Log) kick() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Start runs Maintain in the background until Stop.
func (l *Log) Start() {
	timer := l.o.Clock.AfterFunc(maintainEvery, l.kick)
	l.running.Go(func() {
		defer timer.Stop()
		for {
			select {
			case <-l.wake:
			case <-l.stop:
				return
			}
			if err := l.Maintain(); err != nil {
				l.o.OnFailed(err)
				return
			}
			if !l.idle() {
				timer.Reset(maintainEvery)
			}
		}
	})
}

// idle reports whether Maintain has nothing to do until the next Add.
func (l *Log) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	m := &l.mu
	return !m.wanted || m.standby != nil && !m.active.holdsRecords() && !m.standby.holdsRecords()
}

// Stop ends the background goroutine and closes the files. With checkpoint set, it also syncs all segments and
// removes the files.
func (l *Log) Stop(checkpoint bool) error {
	l.hurry()
	close(l.stop)
	l.running.Wait()
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	m := &l.mu
	var segments []Segment
	var hidden []*file
	for _, f := range []*file{m.retiring, m.active, m.standby} {
		if f == nil {
			continue
		}

		segments = append(segments, f.sortedSegments()...)
		if checkpoint && l.o.Pair == nil && f.isHidden(l.o.FS) {
			hidden = append(hidden, f)
			defer func() { _ = f.Close() }()
		} else {
			_ = f.Close() // syncs have reported every error that matters
		}
	}
	m.retiring, m.active, m.standby = nil, nil, nil
	defer func() { m.err = errStopped }()
	if !checkpoint || !m.wanted {
		return nil
	}
	if m.err != nil {
		return m.err
	}
	why := gate.Copy("the synced segments", l.syncAtOnce(segments))
	return l.failLocked(l.o.Gate.Pass(l.o.Dir, why, func() error {
		for _, f := range hidden { // If it reappeared after a crash, its replay would undo later changes to the segments.
			if err := errors.Join(f.Truncate(0), f.Sync()); err != nil {
				return err
			}
		}
		return Remove(l.o.FS, l.o.Dir)
	}))
}
