package store

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// After a restart, only .raftindex locates the uncommitted entries of the active segment.
func TestRestartedReplicaSurvivesDescriptorShortage(t *testing.T) {
	for _, step := range []string{"start", "truncation"} {
		t.Run(step, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fsys := withoutSyncFS(vfs.Memory())
				o := steppedOptions(t, fsys)
				o.Clock = clock.System
				voters := journal.ConfState{Voters: []uint64{1, 2, 3}}

				s := openStore(t, o)
				l := must(s.OpenLog(testID(1), testTP(1), Config{IndexInterval: 1}))
				noError(t, l.StartReplica(voters))
				appendEntries(t, l, entriesFrom(l, 1, 1, 0, 6))
				l.CommitEntries(3, 2)
				must(l.SaveHardState(journal.HardState{Term: 1, Commit: 3}))
				closeStore(t, s)

				s = openStore(t, o)
				defer closeStore(t, s)
				l = must(s.OpenLog(testID(1), testTP(1), Config{IndexInterval: 1}))
				if step == "start" {
					exhaustDescriptors(fsys)
				}
				noError(t, l.StartReplica(voters))

				exhaustDescriptors(fsys)
				appendEntries(t, l, entriesFrom(l, 5, 2, 3, 1))
				wantValues(t, readAll(t, l, 0), 0, []string{"term 1", "term 1", "term 1", "term 2"})
			})
		})
	}
}

// The index entries of a segment can be on disk long before its first summary.
func TestDumpBeforeTheFirstCheckpoint(t *testing.T) {
	r := newFullStore(t, 1, 1, Config{})
	r.write(30)
	noError(t, freeIndexes(r.logs[0]))

	noError(t, Dump(r.power, r.logs[0].Dir(), io.Discard, DumpOptions{}))
}

// Checkpoints cannot follow a load on many logs, so headers that no cache takes would fill the heap.
func TestLowDiskKeepsNoHeadersInMemory(t *testing.T) {
	r := newFullStore(t, 1, 100, Config{})
	r.write(2)
	r.s.space.tight.Store(true)
	r.tick(1)

	for _, l := range r.logs {
		if run := segment.TakeHeaders(l.mu.active); len(run.Entries) > 0 {
			t.Fatalf("%s keeps %d bytes of headers", l.tp, len(run.Entries))
		}
	}
}
