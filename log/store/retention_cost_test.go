package store

import (
	"io/fs"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

type statCountingFS struct {
	vfs.FS
	stats *atomic.Int64
}

func (c statCountingFS) Stat(name string) (fs.FileInfo, error) {
	c.stats.Add(1)
	return c.FS.Stat(name)
}

// A check that deletes nothing opens no file. Only the first after a start may ask for the times of the segments.
func TestRetentionCheckDoesNotTouchSegments(t *testing.T) {
	for _, segments := range []int{10, 100} {
		var stats, others atomic.Int64
		fsys := vfs.Inject(vfs.Memory())
		o := testOptions(t, statCountingFS{FS: datedFS{FS: fsys, at: testStart}, stats: &stats}, clock.NewManual(testStart))
		config := Config{Delete: true, RetentionAge: time.Hour, RetentionBytes: 1 << 30}
		s := openStore(t, o)
		l := openLog(t, s, 1, config)
		for range segments {
			appendTo(t, l, values(clock.Millis(testStart), "value"))
			commitAll(t, l)
			if err := l.Roll(); err != nil {
				t.Fatal(err)
			}
		}
		closeStore(t, s)

		o.knobs.manual = true
		s = openStore(t, o)
		l = openLog(t, s, 1, config)
		commitAll(t, l)
		fsys.Hook(func(vfs.Op, string) error {
			others.Add(1)
			return nil
		})
		for _, mostStats := range []int{segments, 0} {
			stats.Store(0)
			s.retain()
			if stats.Load() > int64(mostStats) || others.Load() > 0 {
				t.Errorf("%d segments: %d calls of Stat and %d others, want at most %d and none", segments, stats.Load(), others.Load(), mostStats)
			}
		}
		if l.Segments() != segments+1 {
			t.Errorf("%d segments remain, want %d", l.Segments(), segments+1)
		}
		closeStore(t, s)
	}
}

// A swap and an upload date only their own segments. Otherwise a pass over the log would take quadratic time.
func TestLastWriteDatesOnlyItsSegments(t *testing.T) {
	var stats atomic.Int64
	o := testOptions(t, statCountingFS{FS: datedFS{FS: vfs.Memory(), at: testStart}, stats: &stats}, clock.NewManual(testStart))
	o.knobs.manual = true
	s := openStore(t, o)
	l := openLog(t, s, 1, Config{})
	for range 20 {
		appendTo(t, l, values(clock.Millis(testStart), "value"))
		commitAll(t, l)
		noError(t, l.Roll())
	}
	closeStore(t, s)

	s = openStore(t, o)
	defer closeStore(t, s)
	l = openLog(t, s, 1, Config{})
	stats.Store(0)
	if ms := l.lastWrite(l.list.Local()[5:7]); ms != clock.Millis(testStart) || stats.Load() != 2 {
		t.Errorf("got the time %d with %d calls of Stat", ms, stats.Load())
	}
}
