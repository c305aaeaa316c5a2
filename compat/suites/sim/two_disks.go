package sim

import (
	"errors"

	"github.com/sluicelog/sluice/compat/rigs/mount"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// twoDiskSeeds is the first seed of the worlds in which each broker has its write-ahead log on a second disk.
	twoDiskSeeds = 12 * pairSeeds
	walDir       = "/wal"

	// missingWAL needs a world with two disks.
	missingWAL stateLoss = "missing write-ahead log"
)

func (w *World) hasTwoDisks() bool { return w.seed/pairSeeds == twoDiskSeeds/pairSeeds }

// walDisk is a broker's second disk. It loses power, fails and fills up independently of the first.
type walDisk struct {
	disk   *vfs.PowerFS // nil in a world with one disk
	inject *vfs.ErrFS
}

// mountDisks returns the file system of a new run.
func (b *Broker) mountDisks() vfs.FS {
	if !b.w.hasTwoDisks() {
		return b.inject
	}
	if b.wal.disk == nil {
		b.wal.disk = vfs.PowerLoss(b.w.rng.Uint64())
		if err := errors.Join(b.wal.disk.MkdirAll(walDir, 0o755), b.wal.disk.SyncFS("/")); err != nil { // the volume's root
			panic(err)
		}
	}
	b.wal.inject = vfs.Inject(b.wal.disk)
	b.wal.inject.Hook(b.operation)
	return mount.At(b.inject, walDir, b.wal.inject)
}

// crash lets the disk lose power or not, whatever befalls the other one.
func (d *walDisk) crash(w *World) {
	if d.disk != nil {
		d.disk = d.disk.Crash(vfs.CrashKind(w.rng.IntN(2)))
	}
}

// faults draws what befalls the disk while its broker runs.
func (d *walDisk) faults(b *Broker) {
	switch w := b.w; {
	case d.disk == nil || !b.up || b.crashed != nil:
	case w.chance(w.mood.SyncError):
		w.note("a sync of the log's disk of %d will fail", b.node)
		w.Stats.Broken++
		d.disk.FailSync(1)
	case w.chance(w.mood.Full):
		w.note("the log's disk of %d is full until its next start", b.node)
		d.inject.SetBudget(w.rng.Int64N(8 << 10))
	}
}

func (d *walDisk) heal() {
	if d.disk != nil {
		d.disk.FailSync(0)
	}
}

// replaceWALDisk gives a stopped broker an empty second disk, as the manual says. It reports whether the log was in use.
func (a *amnesia) replaceWALDisk(b *Broker) (inUse bool) {
	if b.wal.disk == nil {
		return false
	}
	b.wal.disk = nil
	b.disk.FailSync(0)
	o := store.Options{FS: mount.At(b.disk, walDir, vfs.PowerLoss(0)), Dir: "/data"}
	if _, err := b.disk.Stat(o.Dir); err == nil {
		a.must(o.ResetWAL(func(lossy bool) error { inUse = lossy; return nil }))
	}
	return inUse
}
