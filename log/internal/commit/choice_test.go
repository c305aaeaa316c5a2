package commit

import (
	"testing"
	"time"
)

// disk gives the duration of a round on a route that has been in use for some time.
type disk func(r route, since time.Duration) time.Duration

func steady(wal, segments time.Duration) disk {
	return func(r route, _ time.Duration) time.Duration { return [2]time.Duration{wal, segments}[r] }
}

// segmentShare runs rounds back to back for five minutes, and returns the share of the time that bypassed the write-ahead log.
func segmentShare(c *choice, d disk, bytes int64) float64 {
	const total = 5 * time.Minute
	var since, bypassed time.Duration
	r := c.chosen
	for now, end := c.start, c.start+total; now < end; {
		took := d(r, since)
		now, since = now+took, since+took
		if r == viaSegments {
			bypassed += took
		}
		if next := c.observe(now, bytes, took); next != r {
			r, since = next, 0
		}
	}
	return float64(bypassed) / float64(total)
}

func TestChoiceFindsTheCheaperRoute(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name        string
		disk        disk
		bytes       int64
		least, most float64
	}{
		{"a light load", steady(2*ms, ms), 200 << 10, 0, 0},
		{"a fast disk", steady(2*ms, 8*ms), 1 << 20, 0, 0.02},
		{"few IOPS", steady(3*ms, 35*ms), 1 << 20, 0, 0.02},
		{"equal costs", steady(5*ms, 5*ms), 1 << 20, 0, 0.04},
		{"little bandwidth", steady(16*ms, 8*ms), 1 << 20, 0.97, 1},
		{"little bandwidth, which shows at the first checkpoint", func(r route, since time.Duration) time.Duration {
			if r == viaWAL && since < 600*ms {
				return 8 * ms
			}
			return steady(20*ms, 10*ms)(r, since)
		}, 1 << 20, 0.9, 1},
	} {
		if got := segmentShare(&choice{}, c.disk, c.bytes); got < c.least || got > c.most {
			t.Errorf("%s: %.3f of the time bypassed the write-ahead log, want %v to %v", c.name, got, c.least, c.most)
		}
	}
}

// Admission shrinks the rounds of a slow route until they are short, so a lower cost can come with a far lower rate.
func TestChoiceRejectsShorterRoundsAtLessThanHalfTheRate(t *testing.T) {
	took := [...]time.Duration{viaWAL: 250 * time.Millisecond, viaSegments: 125 * time.Millisecond}
	for segmentBytes, want := range map[int64]route{600 << 10: viaWAL, 1200 << 10: viaSegments} {
		bytes := [...]int64{viaWAL: 4 << 20, viaSegments: segmentBytes}

		var c choice
		var spent [2]time.Duration
		for r, now := viaWAL, time.Duration(0); now < 5*time.Minute; {
			now += took[r]
			spent[r] += took[r]
			r = c.observe(now, bytes[r], took[r])
		}

		if spent[want] < 10*spent[1-want] {
			t.Errorf("with rounds of %d bytes on the segments, the routes were used for %v; want route %d", segmentBytes, spent, want)
		}
	}
}

func TestChoiceSoonLeavesTheLogOnAVolumeThatIsThrottled(t *testing.T) {
	const ms = time.Millisecond
	var c choice
	segmentShare(&c, steady(ms, 3*ms), 1<<20)

	if got := segmentShare(&c, steady(17*ms, 8*ms), 1<<20); got < 0.96 {
		t.Errorf("%.3f of the time bypassed the write-ahead log", got)
	}
}

func TestChoiceFollowsTheDiskAndTheLoad(t *testing.T) {
	var c choice
	fast, narrow := steady(2*time.Millisecond, 8*time.Millisecond), steady(16*time.Millisecond, 8*time.Millisecond)
	segmentShare(&c, fast, 1<<20)
	if got := segmentShare(&c, narrow, 1<<20); got < 0.75 {
		t.Errorf("%.3f of the time bypassed the write-ahead log after the disk slowed down", got)
	}
	if got := segmentShare(&c, narrow, 200); got > 0.002 {
		t.Errorf("%.3f of the time bypassed the write-ahead log after the load ended", got)
	}
}

func TestChoiceStaysOnTheSegmentsThatRelieveANarrowDisk(t *testing.T) {
	const bytes = 400 << 10 // a heavy load only on a narrow disk
	var c choice
	narrow := steady(8*time.Millisecond, 4*time.Millisecond)
	c.observeDisk(true)
	segmentShare(&c, narrow, bytes)

	c.observeDisk(false)
	if got := segmentShare(&c, narrow, bytes); got < 0.97 {
		t.Errorf("%.3f of the time bypassed the write-ahead log", got)
	}

	segmentShare(&c, narrow, 200)
	if got := segmentShare(&c, narrow, bytes); got > 0 {
		t.Errorf("%.3f of the time bypassed the write-ahead log under the next load", got)
	}
}

func TestChoiceRepeatsATrialThatLostBeforeTheDiskWasBusy(t *testing.T) {
	const ms = time.Millisecond
	var now, onLog time.Duration
	slowStart := func(r route, _ time.Duration) time.Duration {
		took := 20 * ms
		if r == viaWAL {
			took = 30 * ms
			if now < 2*time.Second {
				took = 4 * ms
			}
			if now < time.Minute {
				onLog += took
			}
		}
		now += took
		return took
	}

	segmentShare(&choice{}, slowStart, 1<<20)
	if onLog > 8*time.Second {
		t.Errorf("the load spent %v of its first minute on the slower route", onLog)
	}
}

func TestChoiceStartsNoTrialForShortStalls(t *testing.T) {
	const ms = time.Millisecond
	var now time.Duration
	stalling := func(r route, _ time.Duration) time.Duration {
		took := steady(5*ms, 20*ms)(r, 0)
		if now%(7*time.Second) > 6500*ms {
			took = 100 * ms
		}
		now += took
		return took
	}

	if got := segmentShare(&choice{}, stalling, 1<<20); got > 0.03 {
		t.Errorf("%.3f of the time bypassed the write-ahead log", got)
	}
}
