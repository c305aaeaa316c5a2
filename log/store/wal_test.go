package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/internal/commit"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const testWALBytes = 96 << 10

// startWAL enables the write-ahead log and creates its files, if the options give it a size.
func startWAL(s *Store) error {
	if s.o.WALBytes == 0 {
		return nil
	}
	level := feature.Level5
	if s.o.WALCompression != "" {
		level = feature.Level9
	}
	if err := s.RaiseFormat(level); err != nil {
		return err
	}
	s.wal.Add(wal.Entry{}, nil) // rejected, but it requests the files
	// Maintain tolerates a failed create. The sync reveals an injected crash.
	return errors.Join(s.wal.Maintain(), s.fs.SyncDir(s.o.Dir))
}

// walRig is a manually stepped store with a write-ahead log, on a disk that can lose power.
type walRig struct {
	*Store
	t      *testing.T
	disk   *vfs.PowerFS
	faults *vfs.ErrFS
	clk    *clock.Manual

	compression string // Options.WALCompression from the next start on
}

func newWALRig(t *testing.T, seed uint64) *walRig {
	r := &walRig{t: t, disk: vfs.PowerLoss(seed), clk: clock.NewManual(testStart)}
	r.start()
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func (r *walRig) start() {
	r.faults = vfs.Inject(r.disk)
	o := testOptions(r.t, r.faults, r.clk)
	o.Manual, o.WALBytes, o.Random = true, testWALBytes, nil
	o.WALCompression = r.compression
	r.Store = openStore(r.t, o)
	noError(r.t, startWAL(r.Store))
}

func (r *walRig) crash(kind vfs.CrashKind) {
	r.disk = r.disk.Crash(kind)
	_ = r.Close()
}

func (r *walRig) strict(n byte) *Log { return openLog(r.t, r.Store, n, Config{Strict: true}) }

// write commits each value in its own round.
func (r *walRig) write(l *Log, vals ...string) {
	for _, v := range vals {
		appendTo(r.t, l, values(1, v))
		commitAll(r.t, l)
	}
}

// loseSegment syncs the recovery points, and then loses power before any byte of l's segment has reached the disk.
func (r *walRig) loseSegment(l *Log) {
	for range 3 {
		r.clk.Advance(commit.PointSyncDelay)
		r.StepSync()
	}
	r.crash(vfs.PowerCrash)
	noError(r.t, must(vfs.Create(r.disk, l.mu.active.Path())).Close())
}

func TestWALRoundIsOneWriteAndOneSync(t *testing.T) {
	r := newWALRig(t, 1)
	for n := range byte(100) {
		r.strict(n)
	}
	follower := must(r.OpenLog(testID(200), testTP(200), Config{}))
	noError(t, follower.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	appendEntries(t, follower, entriesFrom(follower, 1, 1, 0, 1))
	for n := range byte(100) {
		appendTo(t, r.strict(n), values(1, "term 1"))
	}
	var ops []vfs.Op
	r.faults.Hook(func(op vfs.Op, _ string) error { ops = append(ops, op); return nil })
	r.StepSync()
	if r.faults.Clear(); !slices.Equal(ops, []vfs.Op{vfs.OpWrite, vfs.OpSync}) {
		t.Errorf("the round made the calls %v", ops)
	}
	r.crash(vfs.PowerCrash)
	r.start()
	for _, l := range r.Logs() {
		wantValues(t, readAll(t, l, 0), 0, []string{"term 1"})
	}
}

func TestWALStartsAtLevel5AndEndsWithClose(t *testing.T) {
	disk := vfs.PowerLoss(1)
	s := openStore(t, steppedOptions(t, disk))
	l := openLog(t, s, 1, Config{Strict: true})
	for _, level := range []feature.Level{feature.Level4, feature.Level5} {
		noError(t, s.RaiseFormat(level))
		for range 2 {
			appendTo(t, l, values(1, "a"))
			s.Step()
		}
		_, err := disk.Stat("/data/wal")
		if want := level == feature.Level5; (err == nil) != want || (s.WALStats().Commits > 0) != want {
			t.Errorf("level %d: %+v, directory: %v", level, s.WALStats(), err)
		}
	}
	closeStore(t, s)
	disk = disk.Crash(vfs.PowerCrash)
	if files, v := must(disk.ReadDir("/data/wal")), must(Verify(disk, "/data"))[0]; len(files) > 0 || v.End != 4 {
		t.Errorf("after a clean stop: files %v, log %+v", files, v)
	}
}

// The recovery rules hold with truncation, rolls, compaction and crashes at any call. They fail without Release.
func TestRulesWithWAL(t *testing.T) {
	run := func(seed uint64, off rules) error {
		r := newRulesRun(seed, off, t)
		r.o.WALBytes, r.o.WALCompression = 32<<10<<(seed%2), []string{"", "always"}[seed/2%2]
		return r.run(80)
	}
	for seed := range tier.Of(t, 80, 0).Seeds() {
		if err := run(seed, rules{}); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	for seed := range uint64(1000) {
		if run(seed, rules{walRelease: true}) != nil {
			return
		}
	}
	t.Error("no seed needs Release")
}

// Large and small appends mix with retention, re-creation under the same ID, failed writes and checkpoints.
func TestWALPowerLoss(t *testing.T) {
	run, compressed := tier.Of(t, 25, 0), 0
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			r, rng := newWALRig(t, seed), rand.New(rand.NewPCG(seed, 5))
			logs := max(3, int(seed%3)*8) // A checkpoint of many logs is spread, and ends with one syncfs.
			acked, start := make([][]string, logs), make([]int, logs)
			for step := range 100 {
				n := byte(rng.IntN(len(acked)))
				switch l, op := r.strict(n), rng.IntN(30); op {
				case 10:
					for n := range acked {
						r.write(r.strict(byte(n)), fmt.Sprint(step))
						acked[n] = append(acked[n], fmt.Sprint(step))
					}
					noError(t, l.releaseWALLocked())
				case 0:
					noError(t, r.DeleteLogs(l.id))
					acked[n], start[n] = nil, 0
				case 1:
					noError(t, l.Roll())
				case 2:
					noError(t, l.DeleteRecords(l.EndOffset()))
					acked[n], start[n] = nil, int(l.EndOffset())
				case 3:
					r.faults.Add(vfs.Rule{Op: vfs.OpWrite, Glob: "*.redo", Err: syscall.ENOSPC, Short: rng.IntN(200)})
				case 4, 5, 6:
					r.clk.Advance(time.Duration(rng.IntN(40)) * time.Second)
					r.Step()
				case 7, 8:
					compressed += int(min(r.WALStats().SavedBytes, 1))
					r.crash(vfs.CrashKind(min(rng.IntN(4), 1)))
					r.compression = []string{"always", "always", "never"}[step%3]
					r.start()
					for n, want := range acked {
						l := r.strict(byte(n))
						wantValues(t, readAll(t, l, l.StartOffset()), start[n], want)
					}
				default:
					size := rng.IntN(3000)
					if op == 9 {
						size += maxTailBytes
					}
					v := fmt.Sprint(step, strings.Repeat("x", size))
					r.write(l, v)
					acked[n] = append(acked[n], v)
				}
			}
		})
	}
	if compressed < int(run.Amount)/2 && run.Amount >= 25 {
		t.Errorf("only %d crashes followed compressed entries", compressed)
	}
}

func TestWALDoesNotUndoCompaction(t *testing.T) {
	r := newWALRig(t, 1)
	l := openLog(t, r.Store, 1, compactConfig)
	r.write(l, "no key", "no key", "last")
	noError(t, l.Roll())
	r.Step()
	r.cleaner.CleanFilthiest()
	r.crash(vfs.PowerCrash)
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 2, []string{"last"})
}

func TestWALDoesNotUndoSnapshot(t *testing.T) {
	source, from := snapshotSource(t)
	defer closeStore(t, source)
	x := mustExport(t, from)
	defer x.Close()
	r := newWALRig(t, 1)
	l := must(r.OpenLog(testID(1), testTP(1), Config{}))
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 5))
	noError(t, l.Flush())
	must(l.InstallSnapshot(x.Snapshot, must(take(l, x, nil))))
	if stats := r.WALStats(); stats.Commits != 1 || stats.Checkpoints != 1 {
		t.Errorf("%+v, want one commit and one checkpoint", stats)
	}
	r.crash(vfs.PowerCrash)
	s, l := replicaOf(t, r.disk, r.clk, Config{})
	defer closeStore(t, s)
	sameAsSource(t, l, from, x)
}

// A power loss can undo the rename of a deleted partition. The partition must then be intact.
func TestWALCheckpointDuringDeletion(t *testing.T) {
	for seed := range uint64(12) {
		r := newWALRig(t, seed)
		r.write(r.strict(1), "a")
		must(r.moveAway(testID(1), func(*Log) string { return deleteSuffix }))
		r.clk.Advance(time.Minute)
		noError(t, r.wal.Maintain())
		r.crash(vfs.PowerCrash)
		r.start()
		for _, l := range r.Logs() {
			wantValues(t, readAll(t, l, 0), 0, []string{"a"})
		}
	}
}

func TestWALLossTakesOnlyAffectedPartitionsOffline(t *testing.T) {
	for _, missing := range []bool{false, true} {
		r := newWALRig(t, 1)
		l, other := r.strict(1), r.strict(2)
		r.write(l, "first", "second", "third")
		r.write(other, "kept")
		if missing {
			noError(t, other.mu.active.Sync())
		}
		r.loseSegment(l)
		const name = "/data/wal/0.redo"
		noError(t, vfs.WriteFileAtomic(r.disk, name,
			bytes.Replace(must(vfs.ReadFile(r.disk, name, 1<<20)), []byte("second"), []byte("sec0nd"), 1)))
		if missing {
			noError(t, r.disk.RemoveAll("/data/wal"))
		}
		if v := must(Verify(r.disk, "/data")); len(v[0].Problems) == 0 || len(v[1].Problems) > 0 {
			t.Errorf("missing %v: verified %+v", missing, v)
		}
		r.start()
		if err := r.Logs()[0].Offline(); !kafkaproto.IsCorrupt(err) {
			t.Errorf("missing %v: the partition that lost records reports %v", missing, err)
		}
		wantValues(t, readAll(t, r.strict(2), 0), 0, []string{"kept"})
	}
}

func TestWALServesOfflineToolsAndLostJournal(t *testing.T) {
	r := newWALRig(t, 1)
	l := r.strict(1)
	r.write(l, "first", "second")
	r.loseSegment(l)
	readOnly := vfs.Inject(r.disk, vfs.Rule{Op: mutating, Times: -1})
	for _, dir := range []string{"/data", l.dir} {
		if v := must(Verify(readOnly, dir))[0]; v.End != 2 || len(v.Problems) > 0 {
			t.Errorf("verified %+v", v)
		}
	}
	var out strings.Builder
	name := l.mu.active.Path()
	noError(t, Dump(must(segment.WithWAL(readOnly, name)), name, &out, DumpOptions{Records: true}))
	if !strings.Contains(out.String(), "second") {
		t.Errorf("dumped %s", &out)
	}
	noError(t, r.disk.RemoveAll("/data/journal"))
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"first", "second"})
}

// After a failed sync the page cache shows records that are not on disk.
func TestWALSurvivesFailedCheckpoint(t *testing.T) {
	for seed := range uint64(8) {
		r := newWALRig(t, seed)
		r.write(r.strict(1), "a")
		r.clk.Advance(time.Minute)
		r.disk.FailSync(1)
		if r.Step(); r.Close() == nil {
			t.Fatal("the store continues after a failed sync")
		}
		for _, kind := range []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash} {
			r.crash(kind)
			r.start()
		}
		wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"a"})
	}
}
