package store

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	oneDay  = 24 * time.Hour
	oneWeek = 7 * oneDay
)

// datedLog is a log on a real disk, which has modification times. Its clock begins 6 days before the disk's.
type datedLog struct {
	t   *testing.T
	o   Options
	clk *clock.Manual
	cfg Config
	s   *Store
	l   *Log
}

func newDatedLog(t *testing.T, cfg Config) *datedLog {
	d := &datedLog{t: t, clk: clock.NewManual(time.Now().Add(-6 * oneDay)), cfg: cfg}
	d.o = testOptions(t, vfs.Unsynced(vfs.OS()), d.clk)
	d.o.Dir = t.TempDir()
	d.s = openStore(t, d.o)
	d.l = openLog(t, d.s, 1, cfg)
	t.Cleanup(func() { closeStore(t, d.s) })
	return d
}

// write appends 40 records of one age, and gives their files the time of the log's clock.
func (d *datedLog) write(age time.Duration) {
	from := len(d.l.list.Local()) - 1
	for i := range 40 {
		appendTo(d.t, d.l, keyed(clock.Millis(d.clk.Now().Add(-age)), fmt.Sprint("k", i%20), []string{"v"}))
	}
	commitAll(d.t, d.l)
	settle(d.s)

	for _, seg := range d.l.list.Local()[from:] {
		noError(d.t, vfs.Backdate(d.o.FS, seg.Path(), d.clk.Now()))
	}
}

func (d *datedLog) restart() {
	closeStore(d.t, d.s)
	d.s = openStore(d.t, d.o)
	d.l = openLog(d.t, d.s, 1, d.cfg)
	commitAll(d.t, d.l)
	settle(d.s)
}

// expiresIn requires that the log keeps its records until an hour before a time, and has none an hour after it.
func (d *datedLog) expiresIn(wait time.Duration) {
	d.t.Helper()
	d.clk.Advance(wait - time.Hour)
	d.s.retain()
	if d.l.StartOffset() == d.l.EndOffset() {
		d.t.Fatal("the records have expired early")
	}

	d.clk.Advance(2 * time.Hour)
	d.s.retain()
	if d.l.StartOffset() != d.l.EndOffset() {
		d.t.Fatalf("offsets %d to %d have not expired", d.l.StartOffset(), d.l.EndOffset())
	}
}

func TestExpiryByAgeAtTheWrite(t *testing.T) {
	for name, c := range map[string]struct{ age, stays time.Duration }{
		"current":        {age: 0, stays: oneWeek},
		"copied":         {age: 5 * oneDay, stays: 2 * oneDay},
		"nearly expired": {age: oneWeek - time.Minute, stays: oneWeek / 10},
		"just expired":   {age: oneWeek + 5*time.Hour, stays: oneWeek / 10},
		"8 days old":     {age: 8 * oneDay, stays: oneWeek},
		"backfill":       {age: 30 * oneDay, stays: oneWeek},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restart=%t", name, restart), func(t *testing.T) {
				d := newDatedLog(t, Config{SegmentBytes: 600, RetentionAge: oneWeek})
				d.write(c.age)
				d.clk.Advance(2 * time.Hour)
				if restart {
					d.restart()
				}
				d.expiresIn(c.stays - 2*time.Hour)
			})
		}
	}
}

func TestBackfillAfterCurrentRecords(t *testing.T) {
	d := newDatedLog(t, Config{RetentionAge: oneWeek})
	d.write(0)
	d.clk.Advance(6 * oneDay)
	d.write(30 * oneDay)
	if n := len(d.l.list.Local()); n != 2 {
		t.Errorf("%d segments, want 2", n)
	}
	d.expiresIn(oneWeek)
}

// The oldest segments of a live topic expire while they are copied. They must not keep the later ones.
func TestCopyOfALiveTopicKeepsItsSize(t *testing.T) {
	d := newDatedLog(t, Config{SegmentBytes: 600, RetentionAge: oneWeek})
	d.write(oneWeek + time.Hour)
	d.write(5 * oneDay)
	d.expiresIn(2 * oneDay)
}

func TestShortRetentionPurgesABackfill(t *testing.T) {
	d := newDatedLog(t, Config{SegmentBytes: 600, RetentionAge: oneWeek})
	d.write(30 * oneDay)
	d.l.SetConfig(Config{RetentionAge: time.Second})
	d.clk.Advance(2 * time.Second)
	d.s.retain()
	if d.l.StartOffset() != d.l.EndOffset() {
		t.Errorf("offsets %d to %d are left", d.l.StartOffset(), d.l.EndOffset())
	}
}

func TestCompactionDoesNotRenewABackfill(t *testing.T) {
	cfg := compactConfig
	cfg.Delete, cfg.RetentionAge = true, oneWeek
	d := newDatedLog(t, cfg)
	d.write(30 * oneDay)
	d.clk.Advance(6 * oneDay)
	d.restart()
	if !d.s.cleaner.CleanFilthiest() {
		t.Fatal("nothing was compacted")
	}

	d.restart()
	d.expiresIn(oneDay)
}

func TestFutureTimestampAgesForCompaction(t *testing.T) {
	cfg := compactConfig
	cfg.MinCompactionLag = oneDay
	for _, restart := range []bool{false, true} {
		d := newDatedLog(t, cfg)
		d.write(-1000 * oneDay)
		d.clk.Advance(oneDay - time.Minute)
		if restart {
			d.restart()
		}
		if d.s.cleaner.CleanFilthiest() {
			t.Errorf("restart %t: compacted within min.compaction.lag.ms of the write", restart)
		}

		d.clk.Advance(2 * time.Minute)
		if !d.s.cleaner.CleanFilthiest() || len(readAll(t, d.l, 0)) == 40 {
			t.Errorf("restart %t: not compacted after min.compaction.lag.ms", restart)
		}
	}
}

// A replica that was rebuilt today must not take records that were written 6 days ago for a backfill.
func TestSnapshotKeepsWriteTimes(t *testing.T) {
	for level, wantDue := range map[feature.Level]kafkaproto.Offset{feature.Level12: 0, feature.Level13: 3} {
		clk := clock.NewManual(time.Now().Add(-6 * oneDay))
		s, from := replicaOf(t, vfs.Memory(), clk, Config{})
		s.format.Store(int32(level))
		appendEntries(t, from, entriesFrom(from, 1, 1, 0, 3))
		noError(t, from.Flush())
		from.CommitEntries(4, 3)
		clk.Advance(6 * oneDay)
		x := mustExport(t, from)
		if dated := x.Manifest.Append(nil)[0] > tieredManifest; dated != (level == feature.Level13) {
			t.Errorf("level %d: the manifest has write times: %t", level, dated)
		}

		o := testOptions(t, vfs.Unsynced(vfs.OS()), clk)
		o.Dir, o.Manual = t.TempDir(), true
		rebuilt := openStore(t, o)
		l := must(rebuilt.OpenLog(testID(1), testTP(1), Config{RetentionAge: oneDay}))
		noError(t, l.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}))
		must(l.InstallSnapshot(x.Snapshot, must(take(l, x, nil))))
		if due, _ := l.startDue(rebuilt.nowMs()); due != wantDue {
			t.Errorf("level %d: retention would start the log at %d, want %d", level, due, wantDue)
		}

		x.Close()
		closeStore(t, rebuilt)
		closeStore(t, s)
	}
}

// A backfill leaves the disk by its timestamps, and the bucket by its write, also while the manifest is not loaded.
func TestTieredBackfill(t *testing.T) {
	cfg := Config{Delete: true, RetentionAge: oneWeek, Tiering: Tiering{Enabled: true, LocalAge: oneWeek}}
	r := newTierRig(t, 1, false, cfg)
	for range 10 {
		appendTo(t, r.l, values(clock.Millis(testStart.Add(-30*oneDay)), "v"))
	}
	commitAll(t, r.l)
	r.janitor.sealReady()
	r.clk.Advance(3 * oneDay)

	objects := bucket.Dir(t.TempDir())
	u := must(r.l.Uploadable(0, r.l.EndOffset(), 1<<20, nil))
	m := &bucket.Manifest{State: bucket.Tiered, Name: bucket.Name{Term: 1, Counter: 2}, End: u.Next, Epochs: u.Epochs}
	in := remote.Input{Base: u.Base, Next: u.Next, Scan: u.Scan, WrittenMs: u.WrittenMs}
	m.Objects = append(m.Objects, must(remote.PutObject(t.Context(), objects, m.Partition, bucket.Name{Term: 1, Counter: 1}, in)))
	r.point(must(remote.PutManifest(t.Context(), objects, m)))

	var loads []func()
	reader := remote.NewReader(remote.Options{Store: objects, Clock: r.clk, Go: func(load func()) { loads = append(loads, load) }})
	defer reader.Close()
	reader.Attach(r.l.Sources(), m.Partition, r.announced)

	for _, step := range []struct {
		wait  time.Duration
		start kafkaproto.Offset
	}{{wait: 0, start: 0}, {wait: 4*oneDay - time.Hour, start: 0}, {wait: 2 * time.Hour, start: 10}} {
		r.clk.Advance(step.wait)
		r.retain()
		r.retain()
		for len(loads) > 0 {
			loads[0]()
			loads = loads[1:]
			r.retain()
		}
		if r.l.StartOffset() != step.start || r.l.LocalStart() != 10 {
			t.Fatalf("log start %d and local start %d at %+v", r.l.StartOffset(), r.l.LocalStart(), step)
		}
	}
}

// Under a retention of 31 days, records that were 30 days old at their write look like a copy of a live topic.
func TestLongerRetentionKeepsABackfill(t *testing.T) {
	const longer = 31 * oneDay
	for name, raise := range map[string]func(d *datedLog){
		"before the first check": func(d *datedLog) { d.l.SetConfig(d.cfg) },
		"with a restart": func(d *datedLog) {
			d.s.retain()
			d.restart()
		},
		"in two steps": func(d *datedLog) {
			d.l.SetConfig(Config{RetentionAge: 30 * oneDay})
			d.s.retain()
			d.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDatedLog(t, Config{SegmentBytes: 600, RetentionAge: oneWeek})
			d.s.format.Store(int32(feature.Level13))
			d.write(30 * oneDay)
			d.clk.Advance(4 * oneDay)
			d.cfg.RetentionAge = longer
			raise(d)
			d.expiresIn(longer - 4*oneDay)
		})
	}
}

func TestBackfillMarkerNeedsLevel13AndEndsWithItsRecords(t *testing.T) {
	for level, want := range map[feature.Level]int{feature.Level12: 0, feature.Level13: 1} {
		d := newDatedLog(t, Config{SegmentBytes: 600, RetentionAge: oneWeek})
		d.s.format.Store(int32(level))
		markers := func() int {
			d.s.retain()
			return len(must(filepath.Glob(filepath.Join(d.l.dir, "*.backfill"))))
		}

		d.write(30 * oneDay)
		if got := markers(); got != want {
			t.Errorf("level %d: %d markers, want %d", level, got, want)
		}
		d.expiresIn(oneWeek)
		if got := markers(); got != 0 {
			t.Errorf("level %d: %d markers after the expiry", level, got)
		}
	}
}

// MirrorMaker can create a topic with the default retention, and set the original's before it copies.
func TestCopyAfterALongerRetentionIsNoBackfill(t *testing.T) {
	d := newDatedLog(t, Config{SegmentBytes: 600, RetentionAge: oneWeek})
	d.l.SetConfig(Config{SegmentBytes: 600, RetentionAge: 30 * oneDay})
	d.write(25 * oneDay)
	d.expiresIn(5 * oneDay)
}
