package wal

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/vfs"
)

const bulkSegments, bulkEntrySize, roundEntries = 600, 16 << 10, 32

var bulkData = []byte(strings.Repeat("b", bulkEntrySize))

func bulkEntry(i int) Entry {
	return Entry{Segment: SegmentID{Base: kafkaproto.Offset(i % bulkSegments)}, Data: bulkData}
}

func countLive(fsys vfs.FS, dir string) (Report, error) {
	return scan(fsys, dir, func(Entry) error { return nil })
}

// addRound commits n entries, and returns how many the log has taken.
func (r *rig) addRound(n int) (taken int) {
	r.BeginRound()
	for i := range n {
		must(r.MakeSpace())
		if r.Add(bulkEntry(i), r.segment) {
			taken++
		}
	}
	check(r.t, r.Commit())
	return taken
}

func newBulkRig(t *testing.T, fsys vfs.FS, maxBytes int64) *rig {
	r := newRig(t, fsys, "/data", maxBytes)
	check(t, fsys.SyncDir("/"))
	t.Cleanup(func() { r.mu.wanted = false }) // Stop then leaves a crashed disk alone.
	return r
}

func TestBulkRoundExtendsTheFilesWithinTheirLimits(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct{ maxBytes, free, least, most int64 }{
		"more than a frame": {free: 1 << 40, least: 9 * mib, most: 10 * mib},
		"an explicit limit": {maxBytes: 4 * mib, free: 1 << 40, least: 3 * mib, most: 4 * mib},
		"a small disk":      {free: 16 * mib, least: mib, most: 2 * mib},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.PowerLoss(1)
			r := newBulkRig(t, diskWithFree{disk, c.free}, c.maxBytes)
			taken := r.addRound(bulkSegments)

			size := int64(len(r.contents(0)) + len(r.contents(1)))
			if size <= c.least || size > c.most || size != r.Stats().Size {
				t.Errorf("the files have %d bytes and the log reports %d, want %d to %d", size, r.Stats().Size, c.least, c.most)
			}

			report, err := countLive(disk.Crash(vfs.PowerCrash), r.o.Dir)
			if err != nil || report.Corrupt != nil || report.Entries != int64(taken) {
				t.Errorf("%d entries were committed; after a power loss: %+v, %v", taken, report, err)
			}
		})
	}
}

func TestBulkLoadReachesTheLimitOnASmallDisk(t *testing.T) {
	const maxBytes = 8 << 20
	r := newBulkRig(t, diskWithFree{vfs.Memory(), 16 << 20}, maxBytes)
	r.o.SyncMany = func(int, func(int) error) error { return nil }
	r.o.SyncWritten = r.o.SyncMany
	for range 100 {
		r.addRound(roundEntries)
		check(t, r.Maintain())
	}

	if size := r.Stats().Size; size < maxBytes*3/4 || size > maxBytes {
		t.Errorf("the files have %d bytes, want nearly %d", size, maxBytes)
	}
}

func TestCommitWithinARoundIsTimedAndReportsItsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.Inject(vfs.Memory())
		r := newBulkRig(t, disk, 0)
		r.o.Clock = clock.System
		disk.Hook(func(op vfs.Op, _ string) error {
			if op != vfs.OpSync {
				return nil
			}
			time.Sleep(time.Second)
			return syscall.EIO
		})

		for i := range bulkSegments {
			r.Add(bulkEntry(i), r.segment)
		}
		if took, failure := r.MakeSpace(); took != time.Second || !errors.Is(failure, syscall.EIO) {
			t.Errorf("the commit took %v, and reported %v", took, failure)
		}
	})
}

func TestOverflowingRoundsAreNoBulkLoad(t *testing.T) {
	r := newBulkRig(t, vfs.Memory(), 0)
	for range 100 {
		r.addRound(1)
	}

	if size := r.Stats().Size; size != 2*initialSize {
		t.Errorf("the files have %d bytes", size)
	}
}

func TestLightRoundsChangeNoFileSize(t *testing.T) {
	r := newBulkRig(t, vfs.Memory(), 0)
	for range 7 {
		r.addRound(4)
	}

	if size := r.Stats().Size; size != 2*initialSize {
		t.Errorf("the files have %d bytes", size)
	}
}

// slowDisk completes 300 operations per second, in the order of their arrival. It stands for every segment.
type slowDisk struct {
	mu   sync.Mutex
	free time.Time
	err  error
}

// submit returns when n operations will be complete.
func (d *slowDisk) submit(n int) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = time.Now().Add(max(time.Until(d.free), 0) + time.Duration(n)*time.Second/300)
	return d.free
}

func (d *slowDisk) do(n int) error {
	time.Sleep(time.Until(d.submit(n)))
	return d.err
}

func (d *slowDisk) Sync() error { return d.do(1) }

func (d *slowDisk) StartWriteback() error {
	d.submit(1)
	return nil
}

// round commits 512 KiB as the committer does, and syncs the segments that overflow.
func (d *slowDisk) round(l *Log, number int) error { return d.roundOf(l, number, roundEntries) }

func (d *slowDisk) roundOf(l *Log, number, entries int) error {
	l.AwaitCheckpoint()
	l.BeginRound()

	operations := 2
	for i := range entries {
		l.AwaitSpace(entries - i)
		if _, err := l.MakeSpace(); err != nil {
			return err
		}
		if !l.Add(bulkEntry(number*entries+i), d) {
			operations++
		}
	}

	time.Sleep(time.Until(d.submit(operations)))
	return l.Commit()
}

// start returns a log that has had its first round.
func (d *slowDisk) start(t *testing.T, maxBytes int64) *Log {
	syncAll := func(n int, _ func(int) error) error { return d.do(n) }
	l := New(Options{
		FS: diskWithFree{vfs.Memory(), 1 << 40}, Dir: "/wal", Clock: clock.System, Logger: slog.New(slog.DiscardHandler), MaxBytes: maxBytes,
		Priority: pace.NewPriority(clock.System), SyncMany: syncAll, SyncWritten: syncAll, OnFailed: func(error) {},
	})
	l.Add(Entry{}, d) // rejected, but it requests the files
	check(t, l.Maintain())
	check(t, d.round(l, 0))

	l.Start()
	t.Cleanup(func() { check(t, l.Stop(false)) })
	return l
}

func TestBulkLoadOnFewOperationsKeepsRoundsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d slowDisk
		l := d.start(t, 2*heavySize)
		before := l.Stats().Overflows

		var longest time.Duration
		for i := 1; l.Stats().Checkpoints < 3; i++ {
			began := time.Now()
			check(t, d.round(l, i))
			longest = max(longest, time.Since(began))
		}

		if overflows := l.Stats().Overflows - before; overflows > 0 || longest > 350*time.Millisecond {
			t.Errorf("%d overflows, and a round of %v", overflows, longest)
		}
	})
}

// A checkpoint of bulkSegments takes two seconds, in which such rounds fill the other file despite AwaitCheckpoint.
func TestWideRoundsDoNotOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d slowDisk
		l := d.start(t, 2*heavySize)
		before := l.Stats().Overflows
		for i := 1; l.Stats().Checkpoints < 3; i++ {
			check(t, d.roundOf(l, i, 250))
		}

		if overflows := l.Stats().Overflows - before; overflows > 0 {
			t.Errorf("%d overflows", overflows)
		}
	})
}

// Admission learns of a slow disk only from a round that has waited, so the first wait must come before the file is half full.
func TestRoundWaitsIfOneLikeTheLastWouldOutrunTheCheckpoint(t *testing.T) {
	for entries, want := range map[int]time.Duration{100: 0, 250: maxHold} {
		synctest.Test(t, func(t *testing.T) {
			var d slowDisk
			l := d.start(t, 2*heavySize)
			for i := 0; l.allowed.percent.Load() == 0; i++ {
				l.Add(bulkEntry(i), &d)
				check(t, l.Commit())
				synctest.Wait()
			}

			for i := range entries {
				l.Add(bulkEntry(i), &d)
			}
			check(t, l.Commit())
			if waited := l.AwaitCheckpoint(); waited != want {
				t.Errorf("after %d entries, the next round waited for %v, want %v", entries, waited, want)
			}
		})
	}
}

func TestWaitForSpaceIsNoLongerThanAnOverflow(t *testing.T) {
	for name, c := range map[string]struct {
		appends     int
		stall       time.Duration // of the disk, once
		busy        bool          // other I/O takes half of the disk
		least, most time.Duration
	}{
		"many appends":   {appends: bulkSegments, least: time.Second, most: maxSpaceWait + maxHold},
		"few appends":    {appends: bulkSegments / 4},
		"a stalled disk": {appends: bulkSegments, stall: time.Minute, least: maxHold, most: maxHold + 100*time.Millisecond},
		"a busy disk":    {appends: bulkSegments, busy: true, least: maxSpaceWait, most: maxSpaceWait + maxHold},
	} {
		synctest.Test(t, func(t *testing.T) {
			var d slowDisk
			l := d.start(t, 2*heavySize)
			for i := 0; l.Add(bulkEntry(i), &d); i++ { // This fills both files, and takes no time.
				must(l.MakeSpace())
			}
			synctest.Wait()
			d.submit(int(300 * c.stall.Seconds()))

			var other sync.WaitGroup
			defer other.Wait()
			other.Go(func() {
				for i := 0; c.busy && i < bulkSegments/SyncDepth; i++ {
					check(t, d.do(SyncDepth))
				}
			})

			if waited := l.AwaitSpace(c.appends) + l.AwaitSpace(c.appends); waited < c.least || waited > c.most {
				t.Errorf("%s: waited for %v, want %v to %v", name, waited, c.least, c.most)
			}
		})
	}
}

func TestScarceOperationsEnlargeTheFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d slowDisk
		l := d.start(t, 0)
		for i := 1; l.Stats().Checkpoints == 0; i++ {
			check(t, d.round(l, i))
		}

		l.mu.Lock()
		defer l.mu.Unlock()
		if got := l.mu.active.capacity(); got != largestSize {
			t.Errorf("the active file may hold %d bytes, want %d", got, largestSize)
		}
	})
}

func TestFailedBoundedCheckpointKeepsTheEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := slowDisk{err: syscall.EIO}
		l := d.start(t, 2*heavySize)

		committed := must(countLive(l.o.FS, l.o.Dir)).Entries
		var err error
		for i := 1; err == nil && l.Stats().Checkpoints == 0; i++ {
			if err = d.round(l, i); err == nil {
				committed += roundEntries
			}
		}

		report := must(countLive(l.o.FS, l.o.Dir))
		if !errors.Is(err, syscall.EIO) || report.Entries != committed {
			t.Errorf("commit: %v; %d of %d entries are live", err, report.Entries, committed)
		}
	})
}
