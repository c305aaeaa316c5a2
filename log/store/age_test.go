package store

import (
	"fmt"
	"io/fs"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/producer"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestClockJump: a wall clock that is set ahead, or put right, deletes no fresh records and lets no retry in again.
// What is old once the broker was away for long goes.
func TestClockJump(t *testing.T) {
	const month = 30 * 24 * time.Hour
	clk := clock.NewManual(testStart)
	o := testOptions(t, datedFS{FS: vfs.Memory(), at: testStart}, clk)
	s := openStore(t, o)
	kept, endless := Config{SegmentBytes: 400, RetentionAge: 7 * 24 * time.Hour}, Config{}
	l, idempotent := openLog(t, s, 1, kept), openLog(t, s, 2, endless)
	producer := kafkaproto.ProducerID(0)
	for _, step := range []time.Duration{month, -month, -month, month} {
		producer++
		for i := range 10 {
			appendTo(t, l, values(clock.Millis(testStart), fmt.Sprint(i)))
		}
		appendTo(t, idempotent, produced(producer, 0, false, "a"))
		commitAll(t, l)
		commitAll(t, idempotent)
		clk.Step(step)
		s.retain()
		if l.StartOffset() != 0 {
			t.Fatalf("a step of %v deleted the records below %d", step, l.StartOffset())
		}
		for id := range producer {
			if a := appendTo(t, idempotent, produced(id+1, 0, false, "a")); !a.Duplicate {
				t.Fatalf("after a step of %v a retry was written again, at %d", step, a.BaseOffset)
			}
		}
	}
	closeStore(t, s)
	clk.Advance(month)
	s = openStore(t, o)
	defer closeStore(t, s)
	l, idempotent = openLog(t, s, 1, kept), openLog(t, s, 2, endless)
	commitAll(t, l)
	s.retain()
	if l.StartOffset() != l.EndOffset() {
		t.Fatalf("start %d after a month, end %d", l.StartOffset(), l.EndOffset())
	}
	if n := len(idempotent.Producers()); n != 0 {
		t.Fatalf("%d producers are known after a month", n)
	}
}

// wrongClocks are the offsets of the clock while a log is written, and while it is judged.
var wrongClocks = map[string]struct {
	writing, judging time.Duration
	restart          bool
}{
	"was ahead": {720 * time.Hour, 0, true}, "corrected while running": {720 * time.Hour, 0, false}, "is behind": {0, -720 * time.Hour, true},
}

func TestTimesInTheFutureExpireAfterTheirSetting(t *testing.T) {
	for name, c := range wrongClocks {
		t.Run(name, func(t *testing.T) {
			r := newRestartedLog(t)
			r.cfg.MinCleanableRatio = 0.1
			r.clk.Step(c.writing)
			r.reopen(-1)
			appendTo(t, r.l, produced(1, 0, false, "a"))
			for _, prefix := range []string{"d", "e"} { // two horizons
				r.fill(prefix, 40, "")
				r.fill("f"+prefix, 200, "x")
				r.clean()
				r.clk.Advance(time.Second)
			}
			if r.clk.Step(c.judging - c.writing); c.restart {
				r.reopen(-1)
				commitAll(t, r.l)
			}
			for _, step := range []struct {
				wait                  time.Duration
				tombstones, producers int
			}{{0, 80, 1}, {59 * time.Minute, 80, 1}, {time.Minute, 0, 1}, {22 * time.Hour, 0, 1}, {time.Hour, 0, 0}} {
				r.clk.Advance(step.wait)
				r.clean()
				r.s.retain()
				if r.nulls() != step.tombstones || len(r.l.Producers()) != step.producers {
					t.Fatalf("%d tombstones and %d producers, want %+v", r.nulls(), len(r.l.Producers()), step)
				}
			}
		})
	}
}

// A replay takes a record's timestamp for the producer's last write, if that is later than the clock.
func TestReplayedProducerWithAFutureTimestampExpires(t *testing.T) {
	r := newRestartedLog(t)
	write := func(sequence int32) {
		b := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: 1, BaseSequence: sequence}})
		b.Add(batch.Record{Timestamp: 1 << 50, Key: []byte("k"), Value: []byte("v")})
		appendTo(t, r.l, must(b.Build()))
		commitAll(t, r.l)
	}
	write(0)
	r.l.prod.state = producer.New(producer.Options{})
	replay := producerReplay{state: r.l.prod.state, to: 1, hw: 1, nowMs: clock.Millis(testStart)}
	if err := replay.run(r.l.list.Local()); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int{1, 1, 1, 1, 0} {
		if i == 2 { // A write begins the count again.
			write(1)
		}
		if r.s.retain(); len(r.l.Producers()) != want {
			t.Fatalf("step %d: %d producers, want %d", i, len(r.l.Producers()), want)
		}
		r.clk.Advance(13 * time.Hour)
	}
}

// All records are written at the right time. The broker's clock is wrong at a start, or later.
func TestRetentionContinuesUnderAWrongClock(t *testing.T) {
	const month, hour = 720 * time.Hour, time.Hour
	for name, c := range map[string]struct {
		writing, atStart, later time.Duration
		others                  []time.Duration // nil for a single broker
	}{
		"corrected after the start": {atStart: -month},
		"behind":                    {atStart: -month, later: -month},
		"behind the majority":       {atStart: -month, later: -month, others: []time.Duration{0, 0}},
		"was further behind":        {writing: -2 * month, atStart: -month, later: -month, others: []time.Duration{0, 0}},
		"ahead of the majority":     {atStart: month, later: month, others: []time.Duration{0, 0}},
		"ahead of another":          {atStart: month, later: month, others: []time.Duration{0}},
		"behind another":            {atStart: -month, later: -month, others: []time.Duration{0}},
	} {
		t.Run(name, func(t *testing.T) {
			right, own := clock.NewManual(testStart), clock.NewManual(testStart)
			o, config := testOptions(t, vfs.Memory(), own), Config{SegmentBytes: 400, RetentionAge: 3 * hour}
			o.FS = datedFS{FS: o.FS, at: testStart.Add(c.writing)}
			write := func(l *Log) {
				for i := range 20 {
					appendTo(t, l, values(clock.Millis(right.Now()), fmt.Sprint(i)))
				}
				commitAll(t, l)
			}
			s := openStore(t, o)
			write(openLog(t, s, 1, config))
			closeStore(t, s)

			own.Step(c.atStart)
			compared := &clock.Compared{Clock: own}
			o.Clock = compared
			s = openStore(t, o)
			defer closeStore(t, s)
			l := openLog(t, s, 1, config)
			own.Step(c.later - c.atStart)
			var others []int64
			for _, d := range c.others {
				others = append(others, clock.Millis(right.Now().Add(d)))
			}
			compared.Compare(others, true)
			write(l)

			for _, step := range []struct {
				wait  time.Duration
				start kafkaproto.Offset
			}{{0, 0}, {3*hour - time.Second, 0}, {2 * time.Second, 40}} {
				own.Advance(step.wait)
				if s.retain(); l.StartOffset() != step.start {
					t.Fatalf("the log starts at %d, want %+v", l.StartOffset(), step)
				}
			}
		})
	}
}

// datedFS gives all files one modification time.
type datedFS struct {
	vfs.FS
	at time.Time
}

type datedInfo struct {
	fs.FileInfo
	at time.Time
}

func (d datedInfo) ModTime() time.Time { return d.at }

func (d datedFS) Stat(name string) (fs.FileInfo, error) {
	info, err := d.FS.Stat(name)
	return datedInfo{FileInfo: info, at: d.at}, err
}

func TestLowerDeleteRetentionAppliesToAnIdleLog(t *testing.T) {
	r := newRestartedLog(t)
	r.fill("d", 40, "")
	r.fill("f", 200, "x")
	r.clean()

	r.cfg.DeleteRetention = time.Minute
	r.l.SetConfig(r.cfg)
	for _, step := range []struct {
		wait       time.Duration
		tombstones int
	}{{0, 40}, {59 * time.Second, 40}, {time.Second, 0}} {
		r.clk.Advance(step.wait)
		if r.clean(); r.nulls() != step.tombstones {
			t.Fatalf("%d tombstones, want %+v", r.nulls(), step)
		}
	}
}
