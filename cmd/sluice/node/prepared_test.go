package node

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// TestPreparedWatch: a transaction that waits is told of in the log at growing distances, and in /readyz until it
// is ended.
func TestPreparedWatch(t *testing.T) { synctest.Test(t, testPreparedWatch) }

func testPreparedWatch(t *testing.T) {
	var log output
	advance := func(d time.Duration) {
		synctest.Sleep(d)
	}
	var there atomic.Pointer[coordinator.Prepared]
	w := &preparedWatch{
		clock: clock.System, log: slog.New(slog.NewTextHandler(&log, nil)),
		ask: func(done func(coordinator.Prepared)) { done(load(&there)) },
	}
	w.start()
	advance(time.Hour)
	there.Store(&coordinator.Prepared{Count: 1, OldestMs: time.Now().UnixMilli(), OldestID: "transfers"})
	advance(preparedLong - time.Second)
	if log.String() != "" || w.note() != "" {
		t.Fatalf("too early: %s %s", log.String(), w.note())
	}
	advance(time.Hour)
	if n := strings.Count(log.String(), "transactional_id=transfers"); n != 4 { // after 5, 10, 20 and 40 minutes
		t.Errorf("%d lines:\n%s", n, log.String())
	}
	if !strings.Contains(w.note(), `"transfers" has awaited completion for 1h`) {
		t.Errorf("note: %q", w.note())
	}
	there.Store(&coordinator.Prepared{})
	advance(preparedLook)
	if w.note() != "" {
		t.Errorf("it has ended: %q", w.note())
	}
	w.tasks.Close()
	advance(time.Hour)
}
