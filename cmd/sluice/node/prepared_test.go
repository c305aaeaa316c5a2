package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// TestPreparedWatch: a transaction that waits is told of in the log at growing distances, and in /readyz until it
// is ended.
func TestPreparedWatch(t *testing.T) {
	var log output
	at := time.UnixMilli(1_000_000)
	now := clock.NewManual(at)
	var there coordinator.Prepared
	w := &preparedWatch{
		clock: now, log: slog.New(slog.NewTextHandler(&log, nil)),
		ask: func(done func(coordinator.Prepared)) { done(there) },
	}
	w.start()
	now.Advance(time.Hour)
	there = coordinator.Prepared{Count: 1, OldestMs: now.Now().UnixMilli(), OldestID: "transfers"}
	now.Advance(preparedLong - time.Second)
	if log.String() != "" || w.note() != "" {
		t.Fatalf("too early: %s %s", log.String(), w.note())
	}
	now.Advance(time.Hour)
	if n := strings.Count(log.String(), "transactional_id=transfers"); n != 4 { // after 5, 10, 20 and 40 minutes
		t.Errorf("%d lines:\n%s", n, log.String())
	}
	if !strings.Contains(w.note(), `"transfers" has awaited completion for 1h`) {
		t.Errorf("note: %q", w.note())
	}
	there = coordinator.Prepared{}
	now.Advance(preparedLook)
	if w.note() != "" {
		t.Errorf("it has ended: %q", w.note())
	}
	w.close()
	now.Advance(time.Hour)
}
