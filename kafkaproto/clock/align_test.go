package clock

import (
	"testing"
	"time"
)

func TestUntilTick(t *testing.T) {
	for past, want := range map[int64]int64{0: 100, 1: 99, 90: 10, 99: 101} {
		if got := UntilTick(time.UnixMilli(5000+past), 100*time.Millisecond).Milliseconds(); got != want {
			t.Errorf("%d ms after a tick: got %d ms, want %d", past, got, want)
		}
	}
}
