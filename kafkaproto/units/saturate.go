package units

import (
	"math"
	"time"
)

// Duration returns n times a unit, which must be positive. A result beyond 292 years becomes the largest or the
// smallest duration, because users write the largest number to mean "never".
func Duration[N ~int | ~int32 | ~uint32 | ~int64](n N, unit time.Duration) time.Duration {
	count := time.Duration(n)
	switch {
	case count > math.MaxInt64/unit:
		return math.MaxInt64
	case count < math.MinInt64/unit:
		return math.MinInt64
	}
	return count * unit
}

// Add returns the sum of two durations, sizes or times, or the nearest value that does not overflow.
func Add[N ~int64](a, b N) N {
	sum := a + b
	switch {
	case b > 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	}
	return sum
}

// Millis32 returns a duration for a 32-bit field of Kafka's protocol, which holds at most 24.8 days.
func Millis32(d time.Duration) int32 {
	return int32(min(max(d.Milliseconds(), math.MinInt32), math.MaxInt32))
}
