package authn

import (
	"cmp"
	"maps"
	"sync"
)

// Outcome is the result of a login attempt.
type Outcome string

// The outcomes, as they appear in metrics.
const (
	Succeeded       Outcome = "success"
	Reauthenticated Outcome = "reauthentication"
	Failed          Outcome = "failure"
)

// Attempt is a class of login attempts.
type Attempt struct {
	Listener, Mechanism string
	Outcome             Outcome
}

// Counts counts login attempts. The zero value is ready, and it is safe for concurrent use.
type Counts struct {
	mu       sync.Mutex
	attempts map[Attempt]int64
}

// Add counts an attempt. The mechanism must be empty or a name that the broker knows, never a client's text.
func (c *Counts) Add(listener, mechanism string, outcome Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.attempts == nil {
		c.attempts = map[Attempt]int64{}
	}
	c.attempts[Attempt{listener, cmp.Or(mechanism, "none"), outcome}]++
}

// All returns a copy of the counts.
func (c *Counts) All() map[Attempt]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.attempts)
}
