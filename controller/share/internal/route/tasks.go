package route

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Tasks runs functions in the background until it is closed.
type Tasks struct {
	Clock clock.Clock
	// Simulated runs every function on a timer of Clock instead of a goroutine.
	Simulated bool

	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// Go runs f soon. It returns false if the tasks are closed.
func (t *Tasks) Go(f func()) bool {
	if !t.begin() {
		return false
	}
	if t.Simulated {
		t.run(func() { t.After(0, f) })
	} else {
		go t.run(f)
	}
	return true
}

// After runs f when d has passed.
func (t *Tasks) After(d time.Duration, f func()) clock.Timer {
	return t.Clock.AfterFunc(d, func() {
		if t.begin() {
			t.run(f)
		}
	})
}

func (t *Tasks) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.running.Add(1)
	}
	return !t.closed
}

func (t *Tasks) run(f func()) {
	defer t.running.Done()
	f()
}

// Close waits for the running functions. No others start afterwards.
func (t *Tasks) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.running.Wait()
}
