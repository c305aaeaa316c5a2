package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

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
			b := batch.NewBuilder(batch.BuilderOptions{})
			b.Add(batch.Record{Timestamp: clock.Millis(r.clk.Now().AddDate(10, 0, 0)), Key: []byte("future"), Value: []byte("x")})
			appendTo(t, r.l, must(b.Build()))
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
