package bubble

import (
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// wrongClock is a machine's clock whose wall time can be set.
type wrongClock struct {
	clock.Clock
	aheadSeconds *atomic.Int64
}

// Now adds the monotonic reading that a bubble omits, so that differences ignore a step, as they do on a real machine.
// Package time cannot construct such a value, so this follows the encoding that time.Time describes.
func (c wrongClock) Now() time.Time {
	const secondsFrom1885 = 2682288000
	now := c.Clock.Now()
	seconds := uint64(now.Unix() + c.aheadSeconds.Load() + secondsFrom1885)
	reading := struct {
		wall      uint64
		monotonic int64
		location  *time.Location
	}{1<<63 | seconds<<30 | uint64(now.Nanosecond()), now.UnixNano(), now.Location()}
	t := *(*time.Time)(unsafe.Pointer(&reading)) //nolint:gosec // checked below
	if t.Unix()+secondsFrom1885 != int64(seconds) {
		panic("the encoding of time.Time has changed")
	}
	return t
}
