package throttle

import "time"

// maxDelay bounds one wait. The broker does not read a muted connection, so it cannot notice that the client has left.
const maxDelay = 10 * time.Minute

// bucket is a token bucket whose balance can be negative.
type bucket struct {
	tokens      float64
	rate, burst float64       // tokens per second, and the highest balance
	at          time.Duration // monotonic time of the balance
}

func (b *bucket) balance(now time.Duration) float64 {
	return min(b.tokens+(now-b.at).Seconds()*b.rate, b.burst)
}

// take removes tokens, or returns them if n is negative.
func (b *bucket) take(now time.Duration, n float64) {
	b.tokens, b.at = min(b.balance(now)-n, b.burst), now
}

// delay returns the time until the debt is repaid.
func (b *bucket) delay() time.Duration {
	if b.tokens >= 0 {
		return 0
	}
	return time.Duration(min(-b.tokens/b.rate, maxDelay.Seconds()) * float64(time.Second))
}
