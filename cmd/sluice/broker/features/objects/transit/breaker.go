package transit

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	// toleratedFailures are each followed by a prompt test, because large stores fail a few requests in a thousand.
	toleratedFailures = 2
	// firstPause follows the next failure, and doubles up to longestPause. Each return to a failing store delays producers once.
	firstPause   = 30 * time.Second
	longestPause = 5 * time.Minute
	// provenAfter is the number of delivered sections after which earlier failures are forgotten.
	provenAfter = 20
)

// breaker decides whether one follower's appends take the bucket. Times are those of the monotonic clock. The zero value
// has not been tested, so a store that has never worked delays no producer.
type breaker struct {
	passes    bool
	testing   bool
	failures  int
	delivered int // sections since the last failure
	testAt    time.Duration
}

// beginTest reports whether the caller must now send an empty section.
func (b *breaker) beginTest(now time.Duration) bool {
	if b.passes || b.testing || b.failures > 0 && now < b.testAt {
		return false
	}
	b.testing = true
	return true
}

// succeed records a delivered section, which may be a test.
func (b *breaker) succeed() {
	b.passes, b.testing = true, false
	b.delivered++
	if b.delivered >= provenAfter {
		b.failures = 0
	}
}

func (b *breaker) fail(now time.Duration) {
	b.passes, b.testing = false, false
	b.delivered = 0
	b.failures++
	b.testAt = now + pauseAfter(b.failures)
}

func pauseAfter(failures int) time.Duration {
	if failures <= toleratedFailures {
		return units.Duration(failures-1, time.Second)
	}

	pause := firstPause
	for n := toleratedFailures + 1; n < failures && pause < longestPause; n++ {
		pause *= 2
	}
	return min(pause, longestPause)
}
