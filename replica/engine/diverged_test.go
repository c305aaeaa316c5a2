package engine

import (
	"bytes"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/vfs"
)

func copyDir(t *testing.T, fsys vfs.FS, from, to string) {
	t.Helper()
	entries, err := fsys.ReadDir(from)
	if err == nil {
		err = fsys.MkdirAll(to, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		source, target := path.Join(from, e.Name()), path.Join(to, e.Name())
		if e.IsDir() {
			copyDir(t, fsys, source, target)
			continue
		}
		data, err := vfs.ReadFile(fsys, source, 1<<30)
		if err == nil {
			err = vfs.WriteFileAtomic(fsys, target, data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Broker 1 loses a committed record without noticing, and continues alone. Broker 2 has the only copy.
func TestDivergedFollowerKeepsItsRecords(t *testing.T) {
	onPair(t, func(t *testing.T, r *pairRig) {
		one, two := r.brokers[0], r.brokers[1]
		copyDir(t, one.fs, "/data", "/older")
		mustCommit(t, r.leader(), "only copy")
		r.same(1, 2)
		r.isolate(2, true)
		one.engine.Close()
		_ = one.store.Close()
		if err := one.fs.RemoveAll("/data"); err != nil {
			t.Fatal(err)
		}
		copyDir(t, one.fs, "/older", "/data")
		onEligible := one.engine.onEligible
		one.start()
		one.engine.onEligible = onEligible
		r.open(r.spec)
		r.fail(2)
		r.commit(10).Done(true)
		mustCommit(t, r.leader(2), "at the same offset")
		r.heal(2)
		time.Sleep(10 * time.Second)
		if p := r.at(2); !p.Damaged() || !strings.Contains(p.Log().Offline().Error(), "the leader has lost committed records") {
			t.Fatalf("the follower reports %v", p.Log().Offline())
		}

		r.spec.Replicas = append(on(1), Replica{ID: 40, Node: 2})
		r.spec.Adding = r.spec.Replicas[1:]
		r.open(r.spec)
		wantPlacedSomewhere(t, r.fabric, r.spec.Replicas)
		r.spec.Adding = nil
		r.open(r.spec)
		r.same(1, 2)
		time.Sleep(time.Minute)
		entries, _ := two.fs.ReadDir("/data")
		i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-lost") })
		if i < 0 {
			t.Fatalf("the diverged replica is gone: %v", entries)
		}
		data, err := vfs.ReadFile(two.fs, path.Join("/data", entries[i].Name(), "00000000000000000000.log"), 1<<20)
		if err != nil || !bytes.Contains(data, []byte("only copy")) {
			t.Errorf("the kept segment lacks the record: %v", err)
		}
	})
}
