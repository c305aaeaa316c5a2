package store

import (
	"errors"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestStoppedJournalFailsDirectory checks that a failed journal write stops the directory only if it cannot be undone.
// Nothing else is written, so no sync follows.
func TestStoppedJournalFailsDirectory(t *testing.T) {
	fsys := vfs.Inject(vfs.Memory())
	o := testOptions(t, fsys, clock.NewManual(testStart))
	var failures []error
	o.Manual, o.OnFailed = true, func(err error) { failures = append(failures, err) }
	s := openStore(t, o)
	defer func() { _ = s.Close() }()
	l := must(s.OpenLog(testID(1), testTP(1), Config{Strict: true}))
	noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
	s.Step()

	fsys.Add(vfs.Rule{Op: vfs.OpWrite, Times: -1, Err: syscall.EIO})
	if _, err := l.SaveHardState(journal.HardState{Term: 1}); err == nil || s.Err() != nil {
		t.Fatalf("a write that was undone returned %v, and the directory failed with %v", err, s.Err())
	}
	fsys.Add(vfs.Rule{Op: vfs.OpTruncate, Times: -1, Err: syscall.EIO})
	if _, err := l.SaveHardState(journal.HardState{Term: 1}); err == nil || !errors.Is(s.Err(), syscall.EIO) {
		t.Fatalf("a write that was not undone returned %v, and the directory failed with %v", err, s.Err())
	}
	if s.Step(); len(failures) != 1 || l.Offline() == nil {
		t.Errorf("OnFailed got %v, and the log is offline with %v", failures, l.Offline())
	}
}

// TestCloseReportsEveryFailedSync fails each sync of Close in turn. The last one is that of the journal's own Close.
func TestCloseReportsEveryFailedSync(t *testing.T) {
	for skip := 0; ; skip++ {
		fsys := vfs.Inject(vfs.Memory())
		s := openStore(t, testOptions(t, fsys, clock.NewManual(testStart)))
		fsys.Add(vfs.Rule{Op: vfs.OpSync, Nth: skip + 1, Times: -1, Err: syscall.EIO})
		if err := s.Close(); (err == nil) != (s.Err() == nil) {
			t.Fatalf("after %d syncs Close returned %v, and the directory failed with %v", skip, err, s.Err())
		} else if err == nil {
			return
		}
	}
}
