package transport

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// bucket lets bytes through at a rate, with a burst of a fifth of a second.
type bucket struct {
	clock   clock.Clock
	limiter rate.Limiter // a limit of 0 means no limit
}

// set changes the rate, at any time.
func (b *bucket) set(bytesPerSec int64) {
	now := b.clock.Now()
	b.limiter.SetBurstAt(now, int(max(bytesPerSec/5, chunkSize)))
	b.limiter.SetLimitAt(now, rate.Limit(max(0, bytesPerSec)))
}

// take reserves n bytes and returns the wait before they may be sent. Later callers wait longer.
func (b *bucket) take(n int) (wait time.Duration) {
	now := b.clock.Now()
	for ; n > 0 && b.limiter.Limit() > 0; n -= chunkSize { // a reservation cannot exceed the burst
		r := b.limiter.ReserveN(now, min(n, chunkSize))
		if wait = r.DelayFrom(now); wait == rate.InfDuration { // the limit was just removed
			r.CancelAt(now)
			return 0
		}
	}
	return wait
}
