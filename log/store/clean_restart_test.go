package store

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

// restartedLog is a compacted log that can restart with another checkpoint.
type restartedLog struct {
	t    *testing.T
	fs   vfs.FS
	clk  *clock.Manual
	s    *Store
	l    *Log
	cfg  Config
	maps mapSizes
}

// mapSizes is a log handler that keeps the size of the last pass's offset map.
type mapSizes struct {
	slog.Handler
	last atomic.Int64
}

func (*mapSizes) Enabled(context.Context, slog.Level) bool { return true }
func (m *mapSizes) WithAttrs([]slog.Attr) slog.Handler     { return m }

func (m *mapSizes) Handle(ctx context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if a.Key == "map" {
			m.last.Store(a.Value.Int64())
		}
	}
	return m.Handler.Handle(ctx, r)
}

func newRestartedLog(t *testing.T) *restartedLog {
	r := &restartedLog{t: t, fs: vfs.Memory(), clk: clock.NewManual(testStart), cfg: compactConfig}
	r.cfg.MinCleanableRatio = 0.5
	r.open()
	t.Cleanup(func() { closeStore(t, r.s) })
	return r
}

func (r *restartedLog) open() {
	o := testOptions(r.t, r.fs, r.clk)
	r.maps.Handler = o.Logger.Handler()
	o.Logger = slog.New(&r.maps)
	r.s = openStore(r.t, o)
	r.l = openLog(r.t, r.s, 1, r.cfg)
}

func (r *restartedLog) put(k, v string) {
	b := batch.NewBuilder(batch.BuilderOptions{})
	var val []byte
	if v != "" {
		val = []byte(v)
	}
	b.Add(batch.Record{Timestamp: clock.Millis(r.clk.Now()), Key: []byte(k), Value: val})
	appendTo(r.t, r.l, must(b.Build()))
}

func (r *restartedLog) fill(p string, n int, v string) {
	for i := range n {
		r.put(fmt.Sprint(p, i), v)
	}
	commitAll(r.t, r.l)
	settle(r.s)
}

func (r *restartedLog) reopen(checkpoint int64) {
	closeStore(r.t, r.s)
	if checkpoint >= 0 {
		text := fmt.Appendf(nil, "0\n1\n%s %d %d\n", r.l.tp.Topic, r.l.tp.Partition, checkpoint)
		if err := vfs.WriteFileAtomic(r.fs, path.Join(r.s.o.Dir, "cleaner-offset-checkpoint"), text); err != nil {
			r.t.Fatal(err)
		}
	}
	r.open()
}

func (r *restartedLog) clean() (n int) {
	for r.s.cleaner.CleanFilthiest() {
		if n++; n > 200 {
			r.t.Fatal("loop")
		}
	}
	return n
}

func (r *restartedLog) has(k, v string) bool {
	for _, x := range readAll(r.t, r.l, 0) {
		if x.key == k && x.val == v {
			return true
		}
	}
	return false
}

func (r *restartedLog) active() int64 { s := r.l.list.Local(); return int64(s[len(s)-1].BaseOffset()) }

// A command such as sluice recover closes the store without a round of the cleaner.
func TestCloseForgetsCheckpointOfReplacedLog(t *testing.T) {
	r := newRestartedLog(t)
	r.put("gone", "secret")
	r.put("gone", "")
	r.fill("f", 30, "x")
	r.reopen(r.active())
	r.s.cleaner.Forget(r.l.tp)
	r.reopen(-1)
	if r.clean(); r.has("gone", "secret") {
		t.Error("the deleted value is still there")
	}
}

func TestFirstPassRemovesReplacedValues(t *testing.T) {
	r := newRestartedLog(t)
	r.cfg.MaxCompactionLag = time.Hour
	r.put("k", "old")
	r.fill("f", 200, "x")
	r.put("k", "new")
	r.fill("g", 20, "x")
	r.reopen(r.active())
	n := 0
	for i := range 5 {
		r.fill(fmt.Sprint("h", i), 20, "x")
		r.clk.Advance(24 * time.Hour)
		n += r.clean()
	}
	if r.has("k", "old") {
		t.Errorf("replaced value is there after %d passes with the default map", n)
	}
}

func TestFirstPassKeepsMinimumLag(t *testing.T) {
	r := newRestartedLog(t)
	r.put("d", "")
	r.fill("f", 30, "x")
	r.clean()
	r.clk.Advance(48 * time.Hour)
	r.cfg.MinCompactionLag = 24 * time.Hour
	r.put("k", "young")
	r.put("k", "younger")
	r.fill("f", 30, "x")
	r.reopen(r.active())
	r.clean()
	if !r.has("k", "young") {
		t.Error("a record of age 0 was removed with min.compaction.lag.ms of a day")
	}
}

func TestTombstonesExpireAfterFullMap(t *testing.T) {
	for _, restart := range []bool{false, true} {
		r := newRestartedLog(t)
		r.fill("f", 300, "x")
		r.fill("d", 40, "")
		r.fill("g", 20, "x")
		r.clean()
		before := firstDirty(r.l)
		if restart {
			r.reopen(-1)
		}
		r.s.SetCleaner(CleanerOptions{Enabled: true, DedupeBytes: 40 * cleaner.SlotBytes})
		for range 5 {
			r.clk.Advance(24 * time.Hour)
			r.clean()
		}
		if n := r.nulls(); n > 0 {
			t.Errorf("restart %v: the checkpoint went from %d to %d, and %d tombstones are left", restart, before, firstDirty(r.l), n)
		}
	}
}

func TestFirstPassSizesMapByRecords(t *testing.T) {
	r := newRestartedLog(t)
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Timestamp: clock.Millis(r.clk.Now()), Key: []byte("a"), Value: []byte("v")})
	b.SetLastOffsetDelta(5_000_000)
	r.cfg.MinCleanableRatio = -1
	r.l.SetConfig(r.cfg)
	appendTo(t, r.l, must(b.Build()))
	r.fill("f", 30, "x")
	r.clean()
	for _, restart := range []bool{false, true} {
		if restart {
			r.reopen(-1)
		}
		r.fill("f", 300, "x")
		r.maps.last.Store(0)
		if n := r.clean(); n != 1 {
			t.Fatalf("restart %v: %d passes", restart, n)
		}
		if size := r.maps.last.Load(); size == 0 || size > 1000*cleaner.SlotBytes {
			t.Errorf("restart %v: the map of a log with a few hundred records took %d bytes", restart, size)
		}
	}
}

func (r *restartedLog) nulls() (n int) {
	for _, x := range readAll(r.t, r.l, r.l.StartOffset()) {
		if x.null {
			n++
		}
	}
	return n
}

func (r *restartedLog) idle() {
	for range 10 {
		r.clk.Advance(24 * time.Hour)
		r.clean()
	}
}

func TestTombstonesExpireAfterInterruptedVerification(t *testing.T) {
	r := newRestartedLog(t)
	r.fill("f", 300, "x")
	r.fill("d", 40, "")
	r.fill("g", 20, "x")
	r.clean()
	before := firstDirty(r.l)
	r.reopen(-1)
	r.s.SetCleaner(CleanerOptions{Enabled: true, DedupeBytes: 40 * cleaner.SlotBytes})
	r.clk.Advance(24 * time.Hour)
	r.s.cleaner.CleanFilthiest()
	r.reopen(-1)
	if r.idle(); r.nulls() > 0 {
		t.Errorf("checkpoint %d -> %d, %d tombstones left", before, firstDirty(r.l), r.nulls())
	}
}

// The tombstones already have their delete horizon, so no lag would keep them.
func TestTombstonesOutlastASuspension(t *testing.T) {
	r := newRestartedLog(t)
	r.fill("d", 40, "")
	r.fill("g", 20, "x")
	r.clean()

	for _, suspended := range []bool{true, false} {
		r.cfg.CompactionSuspended = suspended
		r.l.SetConfig(r.cfg)
		r.idle()
		if left := r.nulls(); (left == 40) != suspended {
			t.Errorf("suspended %t: %d of 40 tombstones are left", suspended, left)
		}
	}
}

func TestTombstonesExpireAfterLongerMinLag(t *testing.T) {
	for _, restart := range []bool{false, true} {
		r := newRestartedLog(t)
		r.put("d", "")
		r.fill("f", 300, "x")
		r.clk.Advance(48 * time.Hour)
		r.fill("e", 20, "")
		r.fill("g", 20, "x")
		r.clean()
		before := firstDirty(r.l)
		r.cfg.MinCompactionLag = 24 * time.Hour
		if r.l.SetConfig(r.cfg); restart {
			r.reopen(-1)
		}
		r.clk.Advance(2 * time.Hour)
		r.clean()
		if r.idle(); r.nulls() > 0 {
			t.Errorf("restart %v: checkpoint %d -> %d, %d tombstones left", restart, before, firstDirty(r.l), r.nulls())
		}
	}
}

func TestFirstPassKeepsYoungRecordBeforeOld(t *testing.T) {
	r := newRestartedLog(t)
	r.clk.Advance(48 * time.Hour)
	r.cfg.MinCompactionLag = 24 * time.Hour
	r.put("k", "young")
	r.put("k", "younger")
	noError(t, r.l.Roll())
	r.fill("f", 0, "")
	r.reopen(r.active())
	for i := range 40 {
		b := batch.NewBuilder(batch.BuilderOptions{})
		b.Add(batch.Record{Timestamp: testStart.UnixMilli(), Key: fmt.Append(nil, i), Value: []byte("x")})
		appendTo(t, r.l, must(b.Build()))
	}
	r.fill("f", 0, "")
	if r.clean(); !r.has("k", "young") {
		t.Error("a record of age 0 was removed")
	}
}

func TestSalvageKeepsOtherCheckpoints(t *testing.T) {
	r := newRestartedLog(t)
	one := r.l
	r.fill("f", 40, "x")
	r.l = openLog(t, r.s, 2, r.cfg)
	r.fill("f", 40, "x")
	r.clean()
	closeStore(t, r.s)
	read := func() string { return string(must(vfs.ReadFile(r.fs, "/data/cleaner-offset-checkpoint", 1<<20))) }
	before := read()
	o := testOptions(t, r.fs, r.clk)
	o.Manual, o.KeepOutage = true, true
	s := openStore(t, o)
	noError(t, s.Salvage(salvage.Target{ID: one.id, TP: one.tp, Term: 50, End: 20, Rest: "rest"}))
	closeStore(t, s)
	if after := read(); !strings.Contains(after, fmt.Sprint(r.l.tp.Topic, " ", r.l.tp.Partition, " ")) {
		t.Errorf("before %q, after %q", before, after)
	}
}

func TestFirstPassRespectsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfs.Inject(vfs.Memory())
		r := &restartedLog{t: t, fs: fsys, clk: clock.NewManual(testStart), cfg: compactConfig}
		r.cfg.SegmentBytes = 1_000_000
		r.open()
		value := strings.Repeat("x", 16<<10)
		r.fill("f", 600, value)
		r.clean()
		r.reopen(-1)
		r.fill("g", 70, value)
		r.s.SetCleaner(CleanerOptions{Enabled: true, BytesPerSec: 2 << 20})
		var reads atomic.Int64
		fsys.Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpRead && strings.HasSuffix(name, ".log") {
				reads.Add(1)
			}
			return nil
		})
		var pass sync.WaitGroup
		pass.Go(func() { r.s.cleaner.CleanFilthiest() })
		synctest.Wait() // the store's clock stands still
		if n := reads.Load(); n == 0 || n > 2 {
			t.Errorf("%d reads of about 1 MB in no time at 2 MiB/s", n)
		}
		closeStore(t, r.s)
		pass.Wait()
	})
}
