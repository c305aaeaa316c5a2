package clock

import "time"

// UntilTick returns the time from now to the next multiple of period on the wall clock. Periodic timers that use it
// fire together, so an idle process wakes once for all of them. A multiple that is less than a tenth of a period
// away is skipped, because the timer that has just fired may have been early.
func UntilTick(now time.Time, period time.Duration) time.Duration {
	wait := period - now.Sub(now.Truncate(period))
	if wait < period/10 {
		wait += period
	}
	return wait
}
