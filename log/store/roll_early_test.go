package store

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// cleanUntilIdle runs passes until none is due, and returns their number.
func cleanUntilIdle(t *testing.T, s *Store) (passes int) {
	t.Helper()
	settle(s) // rolls
	for settle(s); s.cleaner.CleanFilthiest(); {
		if passes++; passes > 10 {
			t.Fatal("the cleaner does not come to rest")
		}
	}
	return passes
}

func TestIdleSegmentRollsAtSegmentMs(t *testing.T) {
	clk := clock.NewManual(testStart)
	s := openStore(t, testOptions(t, vfs.Memory(), clk))
	defer closeStore(t, s)
	l := openLog(t, s, 1, Config{SegmentAge: time.Hour})
	appendTo(t, l, values(1, "a timestamp of long ago"))
	commitAll(t, l)
	for i, want := range []int{1, 2, 2, 2} {
		clk.Advance(40 * time.Minute)
		if settle(s); l.Segments() != want {
			t.Fatalf("%d segments after %d minutes, want %d", l.Segments(), 40*(i+1), want)
		}
	}
}

// TestIdleLogMeetsDeadlines deletes a key with the last record of a log, and restarts before each limit.
func TestIdleLogMeetsDeadlines(t *testing.T) {
	for name, c := range map[string]struct {
		lag, ahead time.Duration
		want       string
	}{
		"max.compaction.lag.ms":    {lag: time.Hour, want: "kept"},
		"timestamps in the future": {lag: time.Hour, ahead: 1000 * time.Hour, want: "kept"},
		"segment.ms":               {want: "kept last"},
	} {
		t.Run(name, func(t *testing.T) {
			fsys, clk := vfs.Memory(), clock.NewManual(testStart)
			cfg := Config{Compact: true, MaxCompactionLag: c.lag, DeleteRetention: 5 * time.Hour, FileDeleteDelay: time.Minute}
			if c.lag == 0 {
				cfg.SegmentAge = time.Hour
			}
			s := openStore(t, testOptions(t, fsys, clk))
			defer func() { closeStore(t, s) }()
			l := openLog(t, s, 1, cfg)
			ts := clock.Millis(clk.Now().Add(c.ahead))
			for _, key := range []string{"first", "last", "kept"} {
				appendTo(t, l, keyed(ts, key, []string{"value"}))
			}
			for _, key := range []string{"first", "last"} {
				b := batch.NewBuilder(batch.BuilderOptions{Codec: batch.Zstd})
				b.Add(batch.Record{Timestamp: ts, Key: []byte(key)})
				appendTo(t, l, must(b.Build()))
			}
			commitAll(t, l)
			restart := func() {
				closeStore(t, s)
				s = openStore(t, testOptions(t, fsys, clk))
				l = openLog(t, s, 1, cfg)
				commitAll(t, l)
			}
			after := func(d time.Duration, wantPasses int, want string) {
				t.Helper()
				clk.Advance(d)
				passes := cleanUntilIdle(t, s)
				var keys []string
				for _, r := range readAll(t, l, 0) {
					keys = append(keys, r.key)
				}
				if got := strings.Join(keys, " "); got != want || passes != wantPasses {
					t.Fatalf("keys %q after %d passes, want %q after %d", got, passes, want, wantPasses)
				}
			}
			after(30*time.Minute, 0, "first last kept first last")
			after(time.Hour, 1, "kept first last")
			restart()
			after(4*time.Hour, 0, "kept first last")
			after(2*time.Hour, 1, c.want)
			restart()
			after(time.Hour, 0, c.want)
			if b := rawBatch(t, l, 3); b.LastOffset() != 4 || b.VerifyCRC() != nil || l.EndOffset() != 5 {
				t.Fatalf("the last batch ends at %d and the log at %d: a consumer cannot reach the end", b.LastOffset(), l.EndOffset())
			}
		})
	}
}

func TestInternalLogStaysSmallOnSmallVolume(t *testing.T) {
	fsys, clk := vfs.Inject(vfs.Memory()), clock.NewManual(testStart)
	o := testOptions(t, fsys, clk)
	o.Reserve = 8 << 20
	fsys.SetBudget(32 << 20)
	s := openStore(t, o)
	defer closeStore(t, s)
	cfg := Config{Compact: true, SegmentBytes: 100 << 20}
	user := openLog(t, s, 1, cfg)
	cfg.Internal = true
	internal := openLog(t, s, 2, cfg)
	settle(s)
	value := []string{strings.Repeat("offset", 1000)}
	for i := range 300 {
		for _, l := range []*Log{user, internal} {
			appendTo(t, l, keyed(clock.Millis(clk.Now()), fmt.Sprint(i%5), value))
		}
		if i%10 == 0 {
			commitAll(t, internal)
			cleanUntilIdle(t, s)
		}
		if internal.Size() > 4*minInternalSegment {
			t.Fatalf("30 KB of live records take %d bytes after %d appends", internal.Size(), i+1)
		}
	}
	if user.Segments() != 1 {
		t.Errorf("a user's log has %d segments, although it is below segment.bytes", user.Segments())
	}
}
