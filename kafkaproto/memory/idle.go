package memory

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// IdleTime is how long a free list must be unused before it is released. The release comes within twice that time.
const IdleTime = 5 * time.Second

// A FreeList keeps buffers through garbage collections.
type FreeList interface {
	// Release drops all kept buffers.
	Release()
}

// Idle releases a free list once its load has ended. The zero value is ready and safe for concurrent use.
type Idle struct {
	mu     sync.Mutex
	timer  clock.Timer
	used   bool // since the timer was armed
	closed bool
}

// Keep precedes each addition to the list, under the lock that Release takes. It returns false after Close.
func (i *Idle) Keep(c clock.Clock, list FreeList) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.timer != nil {
		i.used = true
	} else if !i.closed {
		i.arm(c, list)
	}
	return !i.closed
}

func (i *Idle) arm(c clock.Clock, list FreeList) {
	i.used = false
	i.timer = c.AfterFunc(IdleTime, func() {
		if i.expire(c, list) {
			list.Release()
		}
	})
}

// expire returns true if the list was not used since the timer was armed. Otherwise it arms the timer again.
func (i *Idle) expire(c clock.Clock, list FreeList) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.used && !i.closed {
		i.arm(c, list)
		return false
	}
	i.timer = nil
	return true
}

// Close stops the timer and releases the list.
func (i *Idle) Close(list FreeList) {
	defer list.Release()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.closed = true
	if i.timer != nil {
		i.timer.Stop()
	}
}
