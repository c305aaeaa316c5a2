package server

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFramesYieldByRecentBytes(t *testing.T) {
	for name, c := range map[string]struct {
		sizes       []int
		pause, want time.Duration
	}{
		"a first frame":               {[]int{1 << 20}, 0, 0},
		"a load":                      {[]int{1 << 20, 1 << 20}, 0, maxYield},
		"a load with a small request": {[]int{1 << 20, 100, 1 << 20}, 0, maxYield},
		"its small request":           {[]int{1 << 20, 100}, 0, -smallLead},
		"a short burst":               {[]int{128 << 10, 128 << 10}, 0, maxYield / 2},
		"a slow writer":               {[]int{100_000, 100_000, 100_000}, time.Second / 2, 0},
		"rare large records":          {[]int{10 << 20, 10 << 20}, time.Second, 0},
		"a long pause":                {[]int{1 << 20, 1 << 20}, 1000 * time.Hour, 0},
	} {
		var m bulkMeter
		var got time.Duration
		for _, size := range c.sizes {
			m.pause(c.pause)
			got = m.add(size)
		}

		if got != c.want {
			t.Errorf("%s: the last frame yields for %v, want %v", name, got, c.want)
		}
	}
}

func TestGrowingFrameKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		b := &budget{limit: limit}
		one := lease{account: b.open(user(1))}
		over, first, growing, later := one, one, one, one
		b.grow(&over, limit, false, nil, time.Hour, noWait)
		b.grow(&first, limit, true, nil, time.Hour, noWait)

		go b.grow(&growing, smallFrame, false, nil, time.Hour, noWait)
		time.Sleep(time.Second)
		go b.grow(&later, limit, false, nil, time.Hour, noWait)
		time.Sleep(time.Second)
		b.end(&first)
		synctest.Wait()

		if !b.grow(&growing, 2*smallFrame, false, nil, time.Second, noWait) {
			t.Error("the frame waits behind one that came later")
		}
		b.end(&over)
	})
}
