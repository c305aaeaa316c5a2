package commit

import "time"

const (
	// saturationWindow is the period over which rounds are averaged.
	saturationWindow = 250 * time.Millisecond
	// A window is saturated from this many bytes per second and this many bytes per round. Rounds grow that large
	// when appends queue up behind the disk.
	saturatedRate       = 32 << 20
	saturatedRoundBytes = 512 << 10
	// maxSaturatedWindows is how many windows in a row count as saturated. Syncing many segments makes rounds large
	// too, so the write-ahead log then gets one window to show whether it can keep up.
	maxSaturatedWindows = 20
)

// saturation detects a load that is limited by disk bandwidth. Writing such a load twice would lower its throughput.
type saturation struct {
	start         time.Duration // of the current window, on the monotonic clock
	bytes, rounds int64
	streak        int // saturated windows in a row
}

// observe counts a round that ended at now, and reports whether the disk is saturated.
func (s *saturation) observe(now time.Duration, bytes int64) bool {
	s.bytes += bytes
	s.rounds++
	if elapsed := now - s.start; elapsed >= saturationWindow {
		next := saturation{start: now}
		if float64(s.bytes) >= saturatedRate*elapsed.Seconds() && s.bytes >= saturatedRoundBytes*s.rounds && s.streak < maxSaturatedWindows {
			next.streak = s.streak + 1
		}
		*s = next
	}
	return s.streak > 0
}
