package store

import (
	"io/fs"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// statHookFS calls a function once, during the next Stat.
type statHookFS struct {
	vfs.FS
	next func()
}

func (f *statHookFS) Stat(name string) (fs.FileInfo, error) {
	if fn := f.next; fn != nil {
		f.next = nil
		fn()
	}
	return f.FS.Stat(name)
}

// A leader proposes the result of startDue as the log start, without a second look.
func TestRetentionKeepsARecordThatArrivesDuringTheCheck(t *testing.T) {
	fsys, clk := &statHookFS{FS: vfs.Memory()}, clock.NewManual(testStart)
	o, c := testOptions(t, fsys, clk), Config{Delete: true, RetentionBytes: -1, RetentionAge: time.Hour}
	o.Manual = true
	s := openStore(t, o)
	l := openLog(t, s, 1, c)
	appendTo(t, l, values(testStart.UnixMilli(), "old"))
	noError(t, l.Roll())
	commitAll(t, l)
	closeStore(t, s)

	s = openStore(t, o) // it must ask the file system for the age of the first segment
	defer closeStore(t, s)
	l = openLog(t, s, 1, c)
	appendTo(t, l, values(testStart.UnixMilli(), "old"))
	commitAll(t, l)
	clk.Advance(2 * time.Hour)
	fsys.next = func() {
		appendTo(t, l, values(clk.Now().UnixMilli(), "young"))
		commitAll(t, l)
	}
	if due := l.startDue(clk.Now().UnixMilli()); due != 1 || l.EndOffset() != 3 {
		t.Errorf("the log is to start at %d and ends at %d, want 1 and 3", due, l.EndOffset())
	}
}
