package leadership

import (
	"maps"
	"time"
)

// Turns limits the number of transfers that run at once on a broker. A partition accepts no writes during its transfer, which
// takes three syncs and some messages. If hundreds ran together, each would wait for the others' CPU time and syncs.
//
//	Ask ──► waiting ──► Next ──► running ──► End, or TurnTicks calls of Tick
//
// P identifies a partition. The zero value is ready for use.
type Turns[P comparable] struct {
	began   map[P]int // the tick at which each partition's turn began, or waits
	waiting []P
	tick    int
}

const (
	// TurnTicks is the time after which Raft has abandoned a transfer. It holds the three round trips of one twice at 150 ms.
	TurnTicks = 10
	// TurnsAtOnce is the number of transfers that run together. One more runs for each turnsShare waiting partitions,
	// because a shutdown has a deadline.
	TurnsAtOnce = 16
	turnsShare  = 100
	// turnsRoundTrip is the distance to the nearest broker for which another TurnsAtOnce may run. A transfer needs neither
	// a processor nor a disk while its messages travel.
	turnsRoundTrip = 10 * time.Millisecond

	waits = -1
)

// Ask queues a partition, and reports false if it awaits a turn or has one already.
func (t *Turns[P]) Ask(p P) bool {
	if _, ok := t.began[p]; ok {
		return false
	}

	if t.began == nil {
		t.began = make(map[P]int)
	}
	t.began[p] = waits
	t.waiting = append(t.waiting, p)
	return true
}

// Next begins as many turns as the limit allows, and returns their partitions.
func (t *Turns[P]) Next(roundTrip time.Duration) []P {
	limit := TurnsAtOnce*(1+int(roundTrip/turnsRoundTrip)) + len(t.waiting)/turnsShare
	running := len(t.began) - len(t.waiting)
	n := max(0, min(len(t.waiting), limit-running))

	begun := t.waiting[:n:n]
	if t.waiting = t.waiting[n:]; len(t.waiting) == 0 {
		t.waiting = nil
	}
	for _, p := range begun {
		t.began[p] = t.tick
	}
	return begun
}

// End ends a partition's turn, and reports whether it had one. A partition that waits keeps its place.
func (t *Turns[P]) End(p P) bool {
	if at, ok := t.began[p]; !ok || at == waits {
		return false
	}
	delete(t.began, p)
	return true
}

// Tick ends the turns that have lasted for more than TurnTicks, and reports whether there were any.
func (t *Turns[P]) Tick() bool {
	t.tick++
	before := len(t.began)
	maps.DeleteFunc(t.began, func(_ P, at int) bool { return at != waits && t.tick-at > TurnTicks })
	return len(t.began) < before
}
