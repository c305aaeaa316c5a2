package erasure

import "time"

const (
	// maxPause bounds how late a wait notices a changed setting.
	maxPause = time.Hour
	// A pause is a part of the time until the last deadline or of the time waited, or a multiple of a check's duration.
	deadlineShare = 4
	waitedShare   = 8
	idleFactor    = 5
)

// Pause returns the time until the next check of a wait that began at began. The last check ran from started until
// now. Each one reads whole partitions and downloads their objects, so a distant deadline needs few.
func Pause(remnants []Remnant, began, started, now time.Time) time.Duration {
	const firstPauses = 15 * time.Second
	waited := now.Sub(began)
	pause := max(time.Second, min(waited, firstPauses), waited/waitedShare)
	for _, r := range remnants {
		if r.Key >= 0 && r.GoneByMs > 0 {
			pause = max(pause, time.UnixMilli(r.GoneByMs).Sub(now)/deadlineShare)
		}
	}
	return max(min(pause, maxPause), idleFactor*now.Sub(started))
}
