package store

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/lookup"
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
	if due, _ := l.startDue(clk.Now().UnixMilli()); due != 1 || l.EndOffset() != 3 {
		t.Errorf("the log is to start at %d and ends at %d, want 1 and 3", due, l.EndOffset())
	}
}

// A reader lists the aborted transactions after it has found the batches, and retention may run in between.
func TestRetentionDuringReadShowsNoAbortedRecord(t *testing.T) {
	s := openStore(t, testOptions(t, vfs.Memory(), clock.NewManual(testStart)))
	defer closeStore(t, s)
	l := openLog(t, s, 1, Config{})
	appendTo(t, l, produced(1, 0, true, "aborted"))
	mark(t, l, batch.Abort, 1)
	noError(t, l.Roll())
	appendTo(t, l, values(testStart.UnixMilli(), "kept"))
	commitAll(t, l)
	settle(s)

	rg := must(l.Read(0, 1, l.EndOffset(), true))
	defer rg.Release()
	records := l.reader().Records(l.EndOffset(), l.EndOffset())
	b := must(records.Segments()[0].Batch(0, nil))
	if list := must(l.Aborted(rg.First, rg.Next)); len(list) != 1 || !must(records.Aborted(b)) || rg.Replaced() {
		t.Fatalf("before the deletion, the aborted transactions are %v", list)
	}
	l.dirMu.Lock()
	err := l.removeFirst(1, 2)
	l.dirMu.Unlock()
	noError(t, err)

	if list, err := l.Aborted(rg.First, rg.Next); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("a fetch gets %v, %v; want %v", list, err, kerr.OffsetOutOfRange)
	}
	if !rg.Replaced() {
		t.Error("the range does not report that its segment has left")
	}
	if aborted, err := records.Aborted(b); !errors.Is(err, lookup.ErrMoved) {
		t.Errorf("a lookup gets %v, %v; want %v", aborted, err, lookup.ErrMoved)
	}
}
