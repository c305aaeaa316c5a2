package assembly

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// TestReopenBackoff: retries back off, log one error, and stop with the broker.
func TestReopenBackoff(t *testing.T) { synctest.Test(t, testReopenBackoff) }

func testReopenBackoff(t *testing.T) {
	var r *reopener
	advance := func(d time.Duration) {
		r.mu.Lock() // orders what the test did before the next attempt
		until := time.Now().Add(d)
		r.mu.Unlock()
		synctest.Sleep(time.Until(until))
	}
	began, full := time.Now(), errors.New("no space left")
	var log strings.Builder
	var at []time.Duration
	err := full
	r = newReopener(task.NewGroup(clock.System, nil), slog.New(slog.NewTextHandler(&log, nil)), func() ([]engine.Spec, error) {
		at = append(at, time.Since(began))
		return make([]engine.Spec, 2), err
	})
	fail := func() {
		r.mu.Lock()
		r.failedLocked(make([]engine.Spec, 2), full)
		r.mu.Unlock()
	}
	fail()
	if left, err := r.status(); len(left) != 2 || !errors.Is(err, full) {
		t.Error(left, err)
	}
	advance(100 * time.Second)
	want := []time.Duration{500, 1500, 3500, 7500, 15500, 31500, 61500, 91500}
	if len(at) != len(want) {
		t.Fatalf("tried at %v, want %v ms", at, want)
	}
	for i := range want {
		if at[i] != want[i]*time.Millisecond {
			t.Errorf("tried at %v, want %v ms", at, want)
		}
	}
	err = nil
	advance(reopenMost)
	if _, err := r.status(); len(at) != len(want)+1 || err != nil {
		t.Errorf("tried %d times, error %v", len(at), err)
	}
	if got := strings.Count(log.String(), "level=ERROR"); got != 1 {
		t.Errorf("%d lines:\n%s", got, log.String())
	}
	fail()
	r.close()
	fail()
	advance(time.Hour)
	if len(at) != len(want)+1 {
		t.Error("tried after close")
	}
}
