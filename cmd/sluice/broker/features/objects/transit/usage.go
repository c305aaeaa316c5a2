package transit

import (
	"math/bits"
	"time"
)

const (
	// A minute is costly if over one in costlyShare of its bytes went directly.
	costlyShare = 5
	// A fallback lasts if lastingMinutes of the last watchedMinutes were costly. That exceeds the wait for a lease after a
	// start, and the longest pause, and includes a store that works for short spells.
	lastingMinutes, watchedMinutes = 8, 10
)

// usage is the share of one follower's bytes that went directly, by minutes of the monotonic clock.
type usage struct {
	minute        int64
	direct, total int64  // in that minute
	costly        uint16 // a bit for each earlier minute, the latest first
	cause         string // of the last failure or rejection
}

func (u *usage) advance(now time.Duration) {
	minute := int64(now / time.Minute)
	passed := minute - u.minute
	if passed > 0 {
		u.costly <<= 1
		if u.direct*costlyShare > u.total {
			u.costly |= 1
		}
		u.costly <<= min(passed-1, watchedMinutes)
		u.direct, u.total = 0, 0
	}
	u.minute = minute
}

func (u *usage) add(now time.Duration, bytes int64, direct bool) {
	u.advance(now)
	u.total += bytes
	if direct {
		u.direct += bytes
	}
}

// isLasting is false again once a whole minute was not costly.
func (u *usage) isLasting(now time.Duration) bool {
	u.advance(now)
	return u.costly&1 != 0 && bits.OnesCount16(u.costly&(1<<watchedMinutes-1)) >= lastingMinutes
}
