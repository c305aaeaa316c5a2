package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/cleaner"
)

func (r *restartedLog) putFuture() {
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Timestamp: clock.Millis(r.clk.Now().AddDate(10, 0, 0)), Key: []byte("future"), Value: []byte("x")})
	appendTo(r.t, r.l, must(b.Build()))
}

// TestFutureTimestampInCompactedSegment sets min.compaction.lag.ms after a record from the future was compacted. A
// restart must not change what is compacted then, whether or not an older tombstone expires first.
func TestFutureTimestampInCompactedSegment(t *testing.T) {
	for _, c := range []struct{ restart, tombstone bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			r := newRestartedLog(t)
			if c.tombstone {
				r.put("gone", "")
				r.fill("a", 40, "x")
			}
			r.putFuture()
			r.put("deleted", "v")
			r.fill("f", 40, "x")
			r.clean()
			r.cfg.MinCompactionLag = time.Minute
			if r.l.SetConfig(r.cfg); c.restart {
				r.reopen(-1)
			}
			r.put("deleted", "")
			for range 10 {
				r.fill("f", 40, "y")
			}
			r.idle()
			if n := len(readAll(t, r.l, 0)); n > 150 || r.has("deleted", "v") || !r.has("future", "x") {
				t.Errorf("%d records are left; deleted value: %t, future value: %t", n, r.has("deleted", "v"), r.has("future", "x"))
			}
		})
	}
}

// TestCheckpointMovesBeforeFutureTimestamp ends the verifying pass early, at a young segment or with a full map.
func TestCheckpointMovesBeforeFutureTimestamp(t *testing.T) {
	for _, fullMap := range []bool{false, true} {
		r := newRestartedLog(t)
		r.cfg.DeleteRetention, r.cfg.MinCleanableRatio = 24*time.Hour, 0.01
		r.l.SetConfig(r.cfg)
		r.put("gone", "")
		r.fill("a", 300, "x")
		r.clean()
		r.clk.Advance(23 * time.Hour)
		lag, options := 12*time.Hour, CleanerOptions{Enabled: true}
		if fullMap {
			lag, options.DedupeBytes = time.Minute, 40*cleaner.SlotBytes
			r.fill("d", 60, "")
		}
		r.fill("b", 80, "x")
		r.putFuture()
		r.put("deleted", "v")
		r.fill("f", 40, "x")
		r.clean()
		r.cfg.MinCompactionLag = lag
		r.reopen(-1)
		r.s.SetCleaner(options)
		r.clk.Advance(2 * time.Hour)
		r.clean()
		r.put("deleted", "")
		for range 10 {
			r.fill("f", 40, "y")
		}
		if r.idle(); r.has("deleted", "v") {
			t.Errorf("full map %t: the deleted value is left; the checkpoint is %d", fullMap, firstDirty(r.l))
		}
	}
}
