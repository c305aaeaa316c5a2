package store

import (
	"bytes"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// The recovery points still trail the lost records here, so only the write-ahead log itself shows the loss.
func TestCorruptWALStopsReplicas(t *testing.T) {
	r := newWALRig(t, 1)
	tail, hole, alone := r.strict(1), r.strict(2), r.strict(3)
	noError(t, tail.SetReplica(10))
	noError(t, alone.SetReplica(11))
	r.write(tail, "lost")
	r.write(hole, "lost", "after the hole")
	r.write(alone, "kept")
	r.crash(vfs.PowerCrash)
	for _, l := range []*Log{tail, hole} {
		noError(t, must(vfs.Create(r.disk, l.mu.active.Path())).Close())
	}
	const name = "/data/wal/0.redo"
	noError(t, vfs.WriteFileAtomic(r.disk, name, bytes.ReplaceAll(must(vfs.ReadFile(r.disk, name, 1<<20)), []byte("lost"), []byte("l0st"))))

	r.start()
	r.crash(vfs.PowerCrash) // the evidence outlives the write-ahead log
	r.start()
	logs := r.Logs()
	noError(t, logs[0].Remember(true))
	noError(t, logs[2].Remember(false))
	for _, l := range logs[:2] {
		if err := l.Offline(); !kafkaproto.IsCorrupt(err) {
			t.Errorf("%s reports %v", l.tp, err)
		}
	}
	wantValues(t, readAll(t, r.strict(3), 0), 0, []string{"kept"})

	entries := must(r.disk.ReadDir("/data"))
	i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), corruptWALSuffix) })
	if i < 0 || !bytes.Contains(must(vfs.ReadFile(r.disk, "/data/"+entries[i].Name()+"/0.redo", 1<<20)), []byte("after the hole")) {
		t.Errorf("the only copy of a record is gone: %v", entries)
	}
}

func TestSingleMetadataLogBypassesWAL(t *testing.T) {
	r := newWALRig(t, 1)
	r.write(openLog(t, r.Store, 1, Config{Strict: true, Essential: true}), "producer ids")
	if commits := r.WALStats().Commits; commits > 0 {
		t.Errorf("the write-ahead log took %d commits", commits)
	}
	r.crash(vfs.PowerCrash)
	noError(t, r.disk.RemoveAll("/data/wal"))
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"producer ids"})
}
