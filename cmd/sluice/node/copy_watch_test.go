package node

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

func TestCopyTrend(t *testing.T) {
	const mb = 1 << 20
	steady := func(rate int64) func(int) int64 { return func(int) int64 { return rate } }
	burst := func(sample int) int64 {
		if sample == 2 {
			return 100 * mb
		}
		return 0
	}
	slow, fast := &calls.Throttle{BytesPerSecond: mb}, &calls.Throttle{BytesPerSecond: 50 * mb}
	for name, c := range map[string]struct {
		samples       int
		left, copied  int64
		written       func(sample int) int64
		throttle      *calls.Throttle
		othersAdvance bool
		want          calls.Trend
	}{
		"low throttle":       {samples: copySamples, left: mb, copied: mb, written: steady(2 * mb), throttle: slow, want: calls.BelowWriteRate},
		"slow network":       {samples: copySamples, left: mb, copied: mb, written: steady(2 * mb), throttle: fast, want: calls.Growing},
		"no throttle":        {samples: copySamples, left: mb, copied: mb, written: steady(2 * mb), want: calls.Growing},
		"too early":          {samples: copySamples - 1, left: mb, copied: mb, written: steady(2 * mb), throttle: slow},
		"waits for its turn": {samples: copySamples, left: mb, written: steady(2 * mb), throttle: fast, othersAdvance: true},
		"gains":              {samples: copySamples, left: 900 * mb, copied: 3 * mb, written: steady(2 * mb), throttle: fast},
		"one burst":          {samples: copySamples, left: 900 * mb, copied: mb, written: burst, throttle: slow},
		"paused and idle":    {samples: copySamples, left: 900 * mb, written: steady(0), throttle: &calls.Throttle{}},
		"small backlog":      {samples: copySamples, left: 100, written: steady(10), throttle: &calls.Throttle{}},
	} {
		h := copyHistory{{left: c.left}}
		for i := 1; i < c.samples; i++ {
			last := h[i-1]
			h = append(h, copySample{at: last.at + time.Second, left: last.left + c.written(i) - c.copied, written: last.written + c.written(i)})
		}
		if got := h.trend(c.throttle, c.othersAdvance); got != c.want || h.rates().Copied != c.copied {
			t.Errorf("%s: trend %q and %+v, want %q and %d copied", name, got, h.rates(), c.want, c.copied)
		}
	}
}
