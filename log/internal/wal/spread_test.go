package wal

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/vfs"
)

const spreadSegments = 20

// spreadRig is a log with a checkpoint in progress, of a file that has filled within a second.
type spreadRig struct {
	*Log
	fail            error
	started, synced atomic.Int32 // synced is started at the time of the sync
	done            chan error
}

func (r *spreadRig) Sync() error           { return nil }
func (r *spreadRig) StartWriteback() error { r.started.Add(1); return r.fail }

func newSpreadRig(t *testing.T, fail error, changes ...func(*Options)) *spreadRig {
	r, fsys := &spreadRig{fail: fail, done: make(chan error, 1)}, vfs.Memory()
	check(t, fsys.MkdirAll("/data", 0o755))
	r.Log = New(Options{FS: fsys, Dir: "/data/wal", Clock: clock.System, Logger: slog.New(slog.DiscardHandler), MaxBytes: 2 * initialSize,
		Priority: pace.NewPriority(clock.System), SyncWritten: func(int, func(int) error) error { r.synced.Store(r.started.Load()); return nil }})
	for _, change := range changes {
		change(&r.o)
	}
	t.Cleanup(func() { check(t, r.Stop(false)) })
	r.Add(Entry{}, r) // rejected, but it requests the files
	check(t, r.Maintain())
	time.Sleep(time.Second)
	for i := 0; r.mu.retiring == nil; i++ {
		r.Add(Entry{Segment: SegmentID{Base: kafkaproto.Offset(i % spreadSegments)}, Data: []byte("old")}, r)
		check(t, r.Commit())
	}
	go func() { r.done <- r.Maintain() }()
	return r
}

// want checks how many segments are being written, and whether they are synced.
func (r *spreadRig) want(t *testing.T, least, most int32) {
	t.Helper()
	synctest.Wait()
	started, synced := r.started.Load(), r.synced.Load()
	if ended := least == spreadSegments; started < least || started > most || (synced == spreadSegments) != ended || (r.checkpoints.Load() == 1) != ended {
		t.Fatalf("%d segments written, want %d to %d; %d synced; %d checkpoints", started, least, most, synced, r.checkpoints.Load())
	}
}

func TestCheckpointKeepsPaceWithCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSpreadRig(t, nil)
		r.want(t, 1, 1)
		for _, written := range [][2]int32{{10, 12}, {spreadSegments, spreadSegments}} {
			for range initialSize * 42 / 100 / blockSize {
				r.Add(Entry{Data: []byte("new")}, r)
				check(t, r.Commit())
			}
			r.want(t, written[0], written[1])
		}
	})
}

func TestCheckpointEndsWithoutCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSpreadRig(t, nil)
		time.Sleep(425 * time.Millisecond)
		r.want(t, 10, 11)
		time.Sleep(425 * time.Millisecond)
		r.want(t, spreadSegments, spreadSegments)
	})
}

func TestUrgentReleaseEndsTheSpreading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSpreadRig(t, nil)
		r.want(t, 1, 1)
		began := time.Now()
		if check(t, r.Release(Urgent, SegmentID{})); time.Since(began) > 0 {
			t.Errorf("the release took %v", time.Since(began))
		}
		r.want(t, spreadSegments, spreadSegments)
	})
}

func TestFailedWritebackKeepsTheEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSpreadRig(t, syscall.EIO)
		err := <-r.done
		data, _, scanErr := live(r.o.FS, r.o.Dir)
		if check(t, scanErr); !errors.Is(err, syscall.EIO) || !errors.Is(r.Commit(), syscall.EIO) || strings.Count(data, "old") < spreadSegments {
			t.Errorf("checkpoint: %v; commit: %v; live: %q", err, r.Commit(), data)
		}
	})
}

func TestCheckpointDoesNotWaitIfWritebackHintsDoNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var synced atomic.Int32
		r := newSpreadRig(t, nil, func(o *Options) {
			o.Spreads = func() bool { return false }
			o.SyncMany = func(n int, _ func(int) error) error { synced.Store(int32(n)); return nil }
		})
		if synctest.Wait(); r.checkpoints.Load() != 1 || synced.Load() != spreadSegments || r.started.Load() != 0 {
			t.Errorf("%d checkpoints, %d segments synced, %d hints", r.checkpoints.Load(), synced.Load(), r.started.Load())
		}
	})
}
