package store

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/commit"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// buffered returns how many bytes of the active segment are not in its file.
func buffered(l *Log) int64 {
	return l.mu.active.Size() - must(l.store.fs.Stat(l.mu.active.Path())).Size()
}

func (r *walRig) wantAfter(kind vfs.CrashKind, want ...string) {
	r.t.Helper()
	r.crash(kind)
	r.start()
	wantValues(r.t, readAll(r.t, r.strict(1), 0), 0, want)
}

func TestBufferedAppendsAreReadableAndSurviveCrashes(t *testing.T) {
	for _, kind := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
		r := newWALRig(t, 1)
		l := r.strict(1)
		r.write(l, "written")
		r.Step()
		if buffered(l) != 0 || r.tails.Used() != 0 {
			t.Fatalf("an idle log has %d unwritten bytes in %d of memory", buffered(l), r.tails.Used())
		}
		if r.write(l, "a", "b"); buffered(l) == 0 {
			t.Fatal("nothing is buffered")
		}
		wantValues(t, readAll(t, l, 0), 0, []string{"written", "a", "b"})
		r.wantAfter(kind, "written", "a", "b")
	}
}

func TestAppendsAfterAnOverflowAreBufferedUntilTheirSync(t *testing.T) {
	large := strings.Repeat("x", maxTailBytes)
	for _, kind := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
		r := newWALRig(t, 1)
		l := r.strict(1)
		if appendTo(t, l, values(1, large)); buffered(l) != 0 {
			t.Fatal("the append that overflows is buffered")
		}
		if appendTo(t, l, values(1, "a")); buffered(l) == 0 {
			t.Fatal("the next append is not buffered")
		}

		if r.write(l, "b"); buffered(l) != 0 {
			t.Fatalf("the round has left %d bytes in memory", buffered(l))
		}
		r.wantAfter(kind, large, "a", "b")
	}
}

func TestOnlyBusyLogsAreBuffered(t *testing.T) {
	clk := clock.NewManual(testStart)
	o := testOptions(t, vfs.PowerLoss(1), clk)
	o.WALBytes = 1 << 20
	s := openStore(t, o)
	defer closeStore(t, s)
	noError(t, startWAL(s))
	l := openLog(t, s, 1, Config{Strict: true})
	for range 2 {
		for i := range busyAppends {
			appendTo(t, l, values(1, "a"))
			if i < busyAppends-1 && buffered(l) > 0 {
				t.Fatalf("append %d after a pause is buffered", i)
			}
		}
		clk.Advance(2 * tickEvery)
	}
}

func TestCheckpointWritesBufferedAppends(t *testing.T) {
	for _, logs := range []byte{1, 2 * commit.MaxParallelFiles} { // with fdatasync, and with syncfs
		r := newWALRig(t, 1)
		for n := range logs {
			r.write(r.strict(n+1), "a")
		}
		noError(t, r.strict(1).releaseWALLocked())
		r.wantAfter(vfs.PowerCrash, "a")
	}
}

// Each of these appends is acknowledged before any sync. It follows a buffered one.
func TestKillKeepsUnsyncedAcknowledgements(t *testing.T) {
	for _, roll := range []bool{false, true} {
		r := newWALRig(t, 1)
		l := r.strict(1)
		appendTo(t, l, values(1, "strict"))
		if l.SetConfig(Config{}); l.HighWatermarkBound() != 0 {
			t.Error("a change to relaxed durability exposes a batch that is only in memory")
		}
		if roll {
			noError(t, l.Roll())
		}
		appendTo(t, l, values(1, "relaxed"))
		r.wantAfter(vfs.KillCrash, "strict", "relaxed")
	}
}

func TestEarlyAcknowledgementIsNotBuffered(t *testing.T) {
	r := newWALRig(t, 1)
	l := must(r.OpenLog(testID(1), testTP(1), Config{}))
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 0))
	for i, early := range []bool{false, true, false} {
		b := values(1, "a")
		must(l.Reserve(1, b, AppendOptions{Early: early}))
		appendEntries(t, l, []Entry{{Index: uint64(i + 2), Term: 1, Kind: EntryData, Batch: b}})
		if (buffered(l) == 0) != early {
			t.Errorf("early %v: %d bytes are buffered", early, buffered(l))
		}
	}
}

func TestFullDiskKeepsBufferedAppends(t *testing.T) {
	r := newWALRig(t, 1)
	l := r.strict(1)
	var acked []string
	for i := range 1000 {
		if i == 20 {
			r.faults.SetBudget(0)
		}
		if _, err := l.Append(values(1, fmt.Sprint(i)), AppendOptions{}); err != nil {
			break
		}
		commitAll(t, l)
		acked = append(acked, fmt.Sprint(i))
	}
	r.clk.Advance(time.Minute)
	if r.Step(); r.Err() != nil || l.Offline() != nil || buffered(l) != 0 || len(acked) == 1000 {
		t.Fatalf("%d appends, %d unwritten bytes: %v, %v", len(acked), buffered(l), r.Err(), l.Offline())
	}
	r.wantAfter(vfs.PowerCrash, acked...)
}

func TestFailedWriteOfBufferedAppendsKeepsTheWAL(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		r := newWALRig(t, 1)
		r.write(r.strict(1), "a", "b")
		r.faults.Add(vfs.Rule{Op: vfs.OpWrite, Glob: "*.log", Times: -1, Err: cause, Short: 10})
		if r.Step(); r.Close() == nil {
			t.Fatal("the store continues although it cannot write acknowledged records")
		}
		r.wantAfter(vfs.PowerCrash, "a", "b")
	}
}

// The disk may have dropped the pages, so that a later sync succeeds.
func TestFailedWritebackStopsTheStore(t *testing.T) {
	for name, start := range map[string]func(*walRig){
		"of a checkpoint": func(r *walRig) { _ = r.strict(1).releaseWALLocked() },
		"of a full buffer": func(r *walRig) {
			l, value := r.strict(2), strings.Repeat("x", 16<<10)
			for err := error(nil); err == nil && l.EndOffset() < 100; r.StepSync() {
				_, err = l.Append(values(1, value), AppendOptions{})
			}
			r.Step()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := &walRig{t: t, disk: vfs.PowerLoss(1), clk: clock.NewManual(testStart)}
			hints := &hintFS{FS: r.disk}
			o := testOptions(t, hints, r.clk)
			o.Manual, o.WALBytes, o.Random = true, 4<<20, nil
			r.Store = openStore(t, o)
			t.Cleanup(func() { _ = r.Close() })
			noError(t, startWAL(r.Store))
			for n := range byte(2 * commit.MaxParallelFiles) {
				r.write(r.strict(n+1), "a")
			}
			hints.fail = syscall.EIO
			if start(r); !errors.Is(r.Err(), syscall.EIO) {
				t.Fatalf("the store reports %v", r.Err())
			}
			r.wantAfter(vfs.PowerCrash, "a")
		})
	}
}
