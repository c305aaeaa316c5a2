package chaos

import (
	"testing"
	"time"
)

// TestWatchCountsWhatItSaw: silence is judged by the time in which the watch ran as well.
func TestWatchCountsWhatItSaw(t *testing.T) {
	var w watch
	at := time.Now()
	tick := func(n int, after time.Duration) (began time.Time) {
		began = at
		for range n {
			at = at.Add(after)
			w.ticked(at)
		}
		return began
	}
	tick(10, lookEach)
	for _, c := range []struct {
		name  string
		n     int
		after time.Duration
		want  time.Duration
	}{
		{"a machine at ease", 500, lookEach, 10 * time.Second},
		{"one that stood still", 1, 30 * time.Second, turn},
		{"one that is slow", 10, time.Second, 10 * turn},
	} {
		if got := w.Ran(tick(c.n, c.after)); got != c.want {
			t.Errorf("%s: %s count, want %s", c.name, got, c.want)
		}
	}
	if got := w.Ran(at); got != 0 {
		t.Errorf("since now: %s", got)
	}
}
