package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// The log moves between three places. The process ends at any call, and each disk loses power, or fails a sync, on its own.
// No start may be rejected unless it moves a log that is in use, and no acknowledged record may be lost.
func TestWALDirSurvivesCrashesAndMoves(t *testing.T) {
	places, commits, refusals := []string{"", "/mnt/a", "/mnt/a", "/mnt/b/c"}, int64(0), 0
	for seed := range tier.Of(t, 30, 0).Seeds() {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			r, rng := newPairRig(t, seed), rand.New(rand.NewPCG(seed, 11))
			acked := make([][]string, 3)
			for run := range 14 {
				r.arm(rng)
				previous := r.walDir
				r.walDir = places[rng.IntN(len(places))]
				if untilStop, _ := r.options().CheckWALDir(); untilStop {
					r.walDir, refusals = previous, refusals+1
				}
				err := r.open()
				if err == nil {
					err = r.use(rng, acked)
					commits += r.WALStats().Commits
				}
				if err == nil && rng.IntN(2) == 0 {
					err = r.Close()
				}
				if err != nil && !errors.Is(err, vfs.ErrCrashed) && !strings.Contains(err.Error(), vfs.ErrCrashed.Error()) &&
					!strings.Contains(err.Error(), syscall.EIO.Error()) {
					t.Fatalf("run %d in %q after %q: %v", run, r.walDir, previous, err)
				}
				r.crash(vfs.CrashKind(rng.IntN(2)), vfs.CrashKind(rng.IntN(2)))
			}
		})
	}
	if commits == 0 || refusals == 0 {
		t.Errorf("%d commits, and %d moves of a log in use", commits, refusals)
	}
}

// arm plans the end of the next run: at a call, at a sync of one disk that fails, or none.
func (r *pairRig) arm(rng *rand.Rand) {
	left, fails := 1+rng.IntN(40<<rng.IntN(5)), rng.IntN(4)
	for disk, f := range r.faulty {
		r.disks[disk].FailSync(0)
		f.Hook(func(op vfs.Op, _ string) error {
			if op&mutating == 0 {
				return nil
			}
			if left--; left == 0 && fails == disk && op == vfs.OpSync {
				r.disks[disk].FailSync(1)
			} else if left <= 0 {
				return vfs.ErrCrashed
			}
			return nil
		})
	}
}

// use checks the acknowledged records, and appends more.
func (r *pairRig) use(rng *rand.Rand, acked [][]string) error {
	var logs []*Log
	for n := range byte(len(acked)) {
		l, err := r.OpenLog(testID(n), testTP(n), Config{Strict: true})
		if err != nil {
			return err
		}
		if err := errors.Join(l.Offline(), r.StartSolo(l)); err != nil {
			return err
		}
		if l.EndOffset() < kafkaproto.Offset(len(acked[n])) {
			r.t.Fatalf("log %d ends at %d, but %d records were acknowledged", n, l.EndOffset(), len(acked[n]))
		}
		logs = append(logs, l)
	}
	for n, l := range logs {
		got := readAll(r.t, l, 0)
		wantValues(r.t, got[:len(acked[n])], 0, acked[n])
		for _, unacked := range got[len(acked[n]):] {
			acked[n] = append(acked[n], unacked.val)
		}
	}
	for range rng.IntN(25) {
		n := rng.IntN(len(logs))
		v := fmt.Sprint(rng.Uint32(), strings.Repeat("x", rng.IntN(3000)))
		if _, err := logs[n].Append(values(1, v), AppendOptions{}); err != nil {
			return err
		}
		if err := logs[n].Flush(); err != nil {
			return err
		}
		if acked[n] = append(acked[n], v); rng.IntN(5) == 0 {
			r.clk.Advance(time.Duration(rng.IntN(40)) * time.Second)
			r.Step()
		}
	}
	return r.Err()
}

func TestWALDirRefusals(t *testing.T) {
	// Each case gets a broker that has run twice, and the disks as they were after the first run and during the second.
	type images struct{ first, during [2]diskImage }
	remove := func(disk int, name string) func(*pairRig, images) {
		return func(r *pairRig, _ images) { noError(r.t, r.disks[disk].RemoveAll(name)) }
	}
	setting := func(dir string) func(*pairRig, images) { return func(r *pairRig, _ images) { r.walDir = dir } }
	foreign := func(disk int) func(*pairRig, images) {
		return func(r *pairRig, _ images) {
			other := newPairRig(r.t, 2)
			other.start()
			closeStore(r.t, other.Store)
			r.restore(disk, other.image(disk), 3)
		}
	}
	const starts, same = "", "="
	const oldCopy = "may lack acknowledged records, run `sluice log reset-wal /data` and `sluice recover /data --restored`, and empty /mnt/a"
	for name, c := range map[string]struct {
		change                func(*pairRig, images)
		afterCrash, afterStop string
	}{
		"log not mounted":       {remove(logDisk, "/mnt/a"), "is missing, or its volume is not mounted", same},
		"file removed":          {remove(logDisk, "/mnt/a/wal/1.redo"), "lacks a file", starts},
		"link of log removed":   {remove(logDisk, "/mnt/a/data.link"), "has no intact data.link", "is missing"},
		"link of data removed":  {remove(dataDisk, "/data/wal.link"), "wal.link is missing", "belongs to the data directory"},
		"data not mounted":      {remove(dataDisk, "/data"), `belongs to the data directory that was at "/data"`, same},
		"another broker's log":  {foreign(logDisk), "belongs to another data directory", same},
		"another broker's data": {foreign(dataDisk), "belongs to another data directory", same},
		"log of an earlier run": {func(r *pairRig, i images) { r.restore(logDisk, i.first[logDisk], 3) }, "is older", same},
		"log of the same run":   {func(r *pairRig, i images) { r.restore(logDisk, i.during[logDisk], 3) }, "is older", same},
		"data of an earlier run": {
			func(r *pairRig, i images) { r.restore(dataDisk, i.first[dataDisk], 3) }, oldCopy, same,
		},
		"data of the same run": {
			func(r *pairRig, i images) { r.restore(dataDisk, i.during[dataDisk], 3) }, oldCopy, same,
		},
		"setting removed": {setting(""), "start once with sluice.wal.dir=/mnt/a", starts},
		"setting changed": {setting("/mnt/b"), "start once with sluice.wal.dir=/mnt/a", starts},
		"relative":        {setting("mnt"), "absolute path", same},
		"too long":        {setting("/mnt/" + strings.Repeat("x", 400)), "at most 400 bytes", same},
		"inside the data": {setting("/data/wal"), "inside a data directory", same},
		"the data":        {setting("/data/"), "inside a data directory", same},
		"around the data": {setting("/"), "inside a data directory", same},
		"other spelling":  {setting("/mnt//a/"), starts, starts},
		"mounted elsewhere": {func(r *pairRig, _ images) {
			noError(r.t, r.disks[logDisk].Rename("/mnt/a", "/mnt/b"))
			r.walDir = "/mnt/b"
		}, starts, starts},
	} {
		for _, clean := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", clean=", clean), func(t *testing.T) {
				r, i := newPairRig(t, 1), images{}
				r.start()
				closeStore(t, r.Store)
				i.first = [2]diskImage{r.image(dataDisk), r.image(logDisk)}
				r.start()
				i.during = [2]diskImage{r.image(dataDisk), r.image(logDisk)}
				for _, v := range []string{"a", "b"} {
					r.write(r.strict(1), v)
					r.Step()
				}
				want := c.afterCrash
				if clean {
					if closeStore(t, r.Store); c.afterStop != same {
						want = c.afterStop
					}
				}
				r.crash(vfs.PowerCrash, vfs.PowerCrash)
				if c.change(r, i); want != starts {
					r.wantRefusal(want)
					return
				}
				r.start()
				wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"a", "b"})
			})
		}
	}
}

// Replaying a copy of the log from before a truncation would bring the removed records back.
func TestWALDirCopyIsOutdatedByRelease(t *testing.T) {
	r := newPairRig(t, 1)
	r.start()
	l := r.strict(1)
	r.write(l, "a")
	old := r.image(logDisk)
	noError(t, l.releaseWALLocked())
	r.kill()
	r.restore(logDisk, old, 2)
	r.wantRefusal("is older")
}

// Two copies of both disks have taken the same number of steps.
func TestWALDirTellsClonesApart(t *testing.T) {
	r, clone := newPairRig(t, 1), newPairRig(t, 2)
	r.start()
	r.kill()
	for disk := range r.disks {
		clone.restore(disk, r.image(disk), 3)
	}
	for _, r := range []*pairRig{r, clone} {
		r.start()
		r.kill()
	}
	r.restore(logDisk, clone.image(logDisk), 4)
	r.wantRefusal("than the data directory")
}

func TestWALDirIsLocked(t *testing.T) {
	r := newPairRig(t, 1)
	noError(t, r.disks[logDisk].MkdirAll(r.walDir, 0o755))
	lock := must(r.disks[logDisk].Lock(r.walDir + "/LOCK"))
	if err := r.open(); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("got %v", err)
	}
	noError(t, lock.Close())
	r.start()
}

// Release 0.5 accepts a format file only if a number follows "version: " up to its end.
func TestWALDirFencesEarlierReleasesWhileInUse(t *testing.T) {
	r := newPairRig(t, 1)
	r.start()
	noError(t, r.RaiseFormat(feature.Level8))
	r.crash(vfs.PowerCrash, vfs.PowerCrash)
	if got := r.image(dataDisk)["/data/sluice.format"]; got != "version: 8\n"+wal.Fence+"\n" {
		t.Errorf("after a crash: %q", got)
	}
	r.start()
	closeStore(t, r.Store)
	if got := r.image(dataDisk)["/data/sluice.format"]; got != "version: 8\n" {
		t.Errorf("after a clean stop: %q", got)
	}
}

// A log that is given up has the effects of a corrupt one, also if the first start is interrupted.
func TestWALDirGivenUp(t *testing.T) {
	for calls, done := 1, false; !done; calls++ {
		r := newPairRig(t, uint64(calls))
		r.start()
		noError(t, r.RaiseFormat(feature.Level6))
		follower := must(r.OpenLog(testID(2), testTP(2), Config{}))
		noError(t, follower.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
		noError(t, vfs.WriteFileAtomic(r.fs, follower.dir+"/"+replicaFile, nil))
		r.write(r.strict(1), "a")
		r.kill()
		lossy := false
		confirm := func(l bool) error { lossy = l; return nil }
		if err := r.options().ResetWAL(confirm); err == nil || lossy {
			t.Fatalf("an intact log was given up: %v", err)
		}
		old := r.image(logDisk)
		r.restore(logDisk, nil, 2)
		if noError(t, r.options().ResetWAL(confirm)); !lossy {
			t.Fatal("the loss is not announced")
		}
		r.restore(logDisk, old, 2)
		r.wantRefusal("empty this one")
		r.restore(logDisk, nil, 2)
		r.faulty[dataDisk].Add(vfs.Rule{Op: vfs.OpSync | vfs.OpSyncFS | vfs.OpSyncDir, Nth: calls, Times: -1})
		done = r.open() == nil
		r.crash(vfs.PowerCrash, vfs.PowerCrash)
		r.start()
		if _, err := r.fs.Stat(follower.dir + "/" + forgetfulFile); err != nil || !r.JournalLossPending() {
			t.Fatalf("interrupted at sync %d: mark of the replica: %v; loss pending: %v", calls, err, r.JournalLossPending())
		}
	}
}

func TestWALDirResetAfterCleanStopLosesNothing(t *testing.T) {
	r := newPairRig(t, 1)
	r.start()
	noError(t, r.RaiseFormat(feature.Level6))
	r.write(r.strict(1), "a")
	closeStore(t, r.Store)
	r.restore(logDisk, nil, 2)
	noError(t, r.options().ResetWAL(func(lossy bool) error {
		if lossy {
			return errors.New("a loss is announced")
		}
		return nil
	}))
	r.start()
	if wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"a"}); r.JournalLost() {
		t.Error("the start reports a loss")
	}
}

func TestWALDirKeepsCorruptLogOnItsDisk(t *testing.T) {
	r := newPairRig(t, 1)
	r.start()
	r.write(r.strict(1), "first", "second", "third")
	r.kill()
	image := r.image(logDisk)
	image["/mnt/a/wal/0.redo"] = strings.Replace(image["/mnt/a/wal/0.redo"], "second", "sec0nd", 1)
	r.restore(logDisk, image, 2)
	for range 2 {
		r.start()
		r.crash(vfs.PowerCrash, vfs.PowerCrash)
	}
	if names := slices.Collect(maps.Keys(r.image(logDisk))); !slices.ContainsFunc(names, func(name string) bool {
		return strings.HasPrefix(name, "/mnt/a/wal-0.") && strings.HasSuffix(name, "-corrupt/0.redo")
	}) {
		t.Errorf("the log's disk has %v", names)
	}
}

// A tool finds the log without the setting. What it appends is replayed from the data directory.
func TestWALDirServesOfflineTools(t *testing.T) {
	r := newPairRig(t, 1)
	r.start()
	l := r.strict(1)
	r.write(l, "a")
	r.kill()
	noError(t, must(vfs.Create(r.disks[dataDisk], l.mu.active.Path())).Close())
	o := r.options()
	if v := must(Verify(vfs.Inject(o.FS, vfs.Rule{Op: mutating, Times: -1}), l.dir))[0]; v.End != 1 || len(v.Problems) > 0 {
		t.Errorf("verified %+v", v)
	}
	if _, err := Verify(twoDisks{r.disks[dataDisk], vfs.PowerLoss(1)}, "/data"); err == nil || !strings.Contains(err.Error(), "not mounted") {
		t.Errorf("verified without the log: %v", err)
	}
	o.WALDir, o.KeepWALDir = "", true
	r.Store = openStore(t, *o)
	noError(t, startWAL(r.Store))
	r.write(r.strict(1), "b")
	r.crash(vfs.PowerCrash, vfs.PowerCrash)
	mounted := r.image(logDisk)
	r.restore(logDisk, nil, 2)
	r.wantRefusal("not mounted")
	r.restore(logDisk, mounted, 2)
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"a", "b"})
}

func TestWALDirStallNamesTheDisk(t *testing.T) {
	for disk, dir := range []string{"/data", "/mnt/a"} {
		r := newPairRig(t, 1)
		r.start()
		r.write(r.strict(1), "a")
		var stalled string
		r.faulty[disk].Hook(func(op vfs.Op, _ string) error {
			for i := 0; op == vfs.OpSync && i < 7; i++ {
				r.clk.Advance(time.Second)
				r.stalls.look()
				stalled = r.Stalled()
			}
			return nil
		})
		r.home.tick()
		r.faulty[disk].Clear()
		if r.stalls.look(); !strings.Contains(stalled, "a write to "+dir) || r.Stalled() != "" {
			t.Errorf("%s: %q during the write, and %q after it", dir, stalled, r.Stalled())
		}
	}
}

// With either disk full, a broker restarts. With the log's disk full, it also takes records.
func TestWALDirOnFullDisks(t *testing.T) {
	for disk := range 2 {
		r := newPairRig(t, 1)
		o := func() Options { o := r.options(); o.Reserve = 4 << 20; return *o }
		r.Store = openStore(t, o())
		noError(t, startWAL(r.Store))
		r.write(r.strict(1), "a")
		r.Step()
		for range 2 {
			r.faulty[disk].SetBudget(0)
			closeStore(t, r.Store)
			r.faulty[disk].SetBudget(0)
			r.Store = openStore(t, o())
		}
		want := []string{"a"}
		if disk == logDisk {
			r.write(r.strict(1), "b")
			r.Step()
			r.write(r.strict(1), "c")
			want = append(want, "b", "c")
		}
		if r.Step(); r.WALStats().DiskFull != (disk == logDisk) {
			t.Errorf("disk %d is full: %+v", disk, r.WALStats())
		}
		r.crash(vfs.PowerCrash, vfs.PowerCrash)
		r.start()
		wantValues(t, readAll(t, r.strict(1), 0), 0, want)
	}
}

// TestWALDirRefusesACopyFromBeforeAReplay copies the data directory after a crash, and lets a tool replay the log into the original.
func TestWALDirRefusesACopyFromBeforeAReplay(t *testing.T) {
	r := newPairRig(t, 1)
	r.start()
	r.kill()
	copied, o := r.image(dataDisk), r.options()
	o.WALDir, o.KeepWALDir = "", true
	closeStore(t, must(Open(*o)))
	r.restore(dataDisk, copied, 3)
	r.wantRefusal("is newer")
}
