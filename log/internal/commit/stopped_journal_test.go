package commit

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// pointOnly is a log that only writes recovery points.
type pointOnly struct{}

func (pointOnly) Prepare(*Plan) bool { return true }
func (pointOnly) Finish() bool       { return true }
func (pointOnly) RecoveryPoint() []journal.Record {
	return []journal.Record{{Body: journal.Opened{BootID: "boot"}}}
}

// TestStoppedJournalFailsDirectory covers a journal write that fails and cannot be undone.
func TestStoppedJournalFailsDirectory(t *testing.T) {
	fsys := vfs.Memory()
	j, _, err := journal.Open(fsys, "/journal", journal.Options{ExtendBytes: 16 << 10})
	if err != nil {
		t.Fatal(err)
	}
	if err := vfs.AddBadSector(fsys, "/journal/0000000000000001.wal", 0); err != nil {
		t.Fatal(err)
	}
	var failed error
	c := New()
	c.o = Options{
		FS: fsys, Dir: "/", Journal: j, Clock: clock.NewManual(time.Unix(1, 0)), Logger: slog.New(slog.DiscardHandler),
		Manual: true, Busy: func(bool) {}, Err: func() error { return failed },
		SyncFile: func(step func() error) error { return step() },
		Fail:     func(err error) error { failed = err; return err },
	}
	c.syncer.o, c.points.o = &c.o, &c.o
	c.Add(&Member{Log: pointOnly{}})
	c.Round()
	if c.Round(); !errors.Is(failed, syscall.EIO) {
		t.Errorf("the data directory failed with %v, want an I/O error", failed)
	}
}
