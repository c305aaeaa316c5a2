package volume

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// operationBytes is the largest request that counts as one operation.
	operationBytes = 256 << 10
	// deviceBurst is the idle time that a limit saves up.
	deviceBurst = 50 * time.Millisecond
)

// throttle spaces out requests so that they stay within both limits.
type throttle struct {
	Options
	lifted atomic.Bool // requests pass at once

	mu                sync.Mutex
	bytes, operations time.Time // up to when each limit is used up
}

// book counts a request, and returns when it is complete.
func (t *throttle) book(now time.Time, size int) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	after := func(used time.Time, seconds float64) time.Time {
		return later(used, now.Add(-deviceBurst)).Add(time.Duration(seconds * float64(time.Second)))
	}
	t.bytes = after(t.bytes, float64(size)/(t.MiBps*(1<<20)))
	t.operations = after(t.operations, float64((size+operationBytes-1)/operationBytes)/t.IOPS)
	return later(now, later(t.bytes, t.operations)).Add(t.Latency)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// wait blocks its thread for a request. Go's timers round short waits up to a millisecond.
func (t *throttle) wait(size int) {
	if t.MiBps == 0 || t.lifted.Load() {
		return
	}
	SleepUntil(t.book(time.Now(), size))
}
