package store

import (
	"errors"
	"io/fs"
	"path"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestReplicaID(t *testing.T) {
	fsys, clk := vfs.PowerLoss(1), clock.NewManual(testStart)
	s := openStore(t, testOptions(t, fsys, clk))
	l := openLog(t, s, 1, Config{Strict: true})
	if id, err := l.Replica(); id != 0 || err != nil {
		t.Errorf("new log: %d, %v", id, err)
	}
	for _, id := range []uint64{7, 1<<64 - 1} {
		if err := l.SetReplica(id); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.StartReplicas([]ReplicaStart{{l, journal.ConfState{Voters: []uint64{7, 8, 9}}}}); err != nil {
		t.Fatal(err)
	}
	fsys = fsys.Crash(vfs.PowerCrash)
	_ = s.Close() // it has crashed
	s = openStore(t, testOptions(t, fsys, clk))
	defer closeStore(t, s)
	l = openLog(t, s, 1, Config{Strict: true})
	if id, err := l.Replica(); id != 1<<64-1 || err != nil {
		t.Errorf("after a power loss: %d, %v", id, err)
	}
	for _, text := range []string{"", "version: 0\n", "version: 0\nreplica_id: 0\n", "version: 0\nreplica_id: x\n",
		"version: 1\nreplica_id: 3\n", "replica_id: 3\n"} {
		if err := vfs.WriteFileAtomic(fsys, path.Join(l.dir, replicaFile), []byte(text)); err != nil {
			t.Fatal(err)
		}
		if id, err := l.Replica(); err == nil {
			t.Errorf("%q is read as %d", text, id)
		}
	}
}

// A new directory is synced by what starts the replica. Until then a power cut may leave anything of it, and nobody
// has acted in its name.
func TestReplicaIDBeforeItsStart(t *testing.T) {
	for seed := range uint64(200) {
		fsys, clk := vfs.PowerLoss(seed), clock.NewManual(testStart)
		s := openStore(t, testOptions(t, fsys, clk))
		l, err := s.OpenLog(testID(1), testTP(1), Config{Strict: true})
		if err := errors.Join(err, l.SetReplica(7)); err != nil {
			t.Fatal(err)
		}
		fsys = fsys.Crash(vfs.PowerCrash)
		_ = s.Close() // it has crashed
		s = openStore(t, testOptions(t, fsys, clk))
		l, err = s.OpenLog(testID(1), testTP(1), Config{Strict: true})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		id, err := l.Replica()
		if err != nil || id != 0 && id != 7 {
			t.Errorf("seed %d: %d, %v", seed, id, err)
		}
		if err := errors.Join(l.SetReplica(8), l.StartReplica(journal.ConfState{Voters: []uint64{8, 9}})); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		closeStore(t, s)
	}
}

// countedFS counts what waits for the disk.
type countedFS struct {
	vfs.FS
	syncs *atomic.Int64
}

type countedFile struct {
	vfs.File
	syncs *atomic.Int64
}

func (c countedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	return countedFile{f, c.syncs}, err
}
func (c countedFS) SyncDir(name string) error { c.syncs.Add(1); return c.FS.SyncDir(name) }
func (c countedFS) SyncFS(name string) error  { c.syncs.Add(1); return c.FS.SyncFS(name) }
func (c countedFile) Sync() error             { c.syncs.Add(1); return c.File.Sync() }

// A topic of a thousand partitions is made in one step: the number of syncs does not grow with the partitions.
func TestReplicasStartTogether(t *testing.T) {
	syncs := new(atomic.Int64)
	s := openStore(t, testOptions(t, countedFS{vfs.PowerLoss(1), syncs}, clock.NewManual(testStart)))
	defer closeStore(t, s)
	syncs.Store(0)
	var starts []ReplicaStart
	for i := range byte(50) {
		l, err := s.OpenLog(testID(i), testTP(i), Config{Strict: true})
		if err := errors.Join(err, l.SetReplica(7)); err != nil {
			t.Fatal(err)
		}
		starts = append(starts, ReplicaStart{l, journal.ConfState{Voters: []uint64{7, 8}}})
	}
	if err := s.StartReplicas(starts); err != nil {
		t.Fatal(err)
	}
	for _, start := range starts {
		if err := start.Log.StartReplica(start.Conf); err != nil {
			t.Fatal(err)
		}
	}
	if n := syncs.Load(); n > 5 {
		t.Errorf("%d syncs", n)
	}
}
