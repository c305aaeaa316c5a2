package store

import (
	"errors"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// Raft panics on the error, and the engine survives that only if the log is offline.
func TestFailedReadForSnapshotTakesLogOffline(t *testing.T) {
	fsys := vfs.Inject(vfs.Memory())
	s, l := replicaOf(t, fsys, clock.NewManual(testStart), Config{})
	defer func() { _ = s.Close() }()
	appendEntries(t, l, entriesFrom(l, 1, 1, 0, 6))
	l.CommitEntries(5, 4)
	noError(t, l.Flush())
	l.raft.ring.clear()
	fsys.Add(vfs.Rule{Op: vfs.OpRead, Times: -1, Err: syscall.ENOMEM})

	if _, err := l.RaftStorage().Snapshot(); !errors.Is(err, syscall.ENOMEM) {
		t.Fatalf("got %v, want the error of the read", err)
	}
	if l.Offline() == nil {
		t.Error("the log is still online")
	}
}
