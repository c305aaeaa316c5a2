package engine

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/replica/group"
)

// turns has partitions change their leader a few at a time. A partition takes no writes between the old leader's
// last and the new one's first, which is three syncs and some messages; where hundreds change at once, each of them
// waits for the processors and disks that all others need for it.
//
//	HandOver, Elect, giveBack ──► waiting ──► under way ──► another is known to lead, or raft has given it up
type turns struct {
	sync.Mutex
	all     map[*replicated]int // those that wait (awaits), and the tick at which each one's turn began
	waiting []turn
	tick    int
}

// turn is a group that is to hand over. begin tells whether it does.
type turn struct {
	r     *replicated
	begin func(*group.Group) bool
}

const (
	// turnsAtOnce is how many partitions change their leader at the same time, and one in turnsShare of those that
	// wait besides: a broker that stops has only so long.
	turnsAtOnce = 16
	turnsShare  = 100
	// turnsRoundTrip is the distance to the nearest broker for which another turnsAtOnce are allowed. A transfer spends up to three round
	// trips on the wire, where it needs neither a processor nor a disk.
	turnsRoundTrip = 10 * time.Millisecond
	// turnTicks is when raft has given up a transfer.
	// A transfer takes up to three round trips, which fit twice at 150 ms.
	turnTicks = 10
	awaits    = -1
)

// inTurn calls begin with the group when it is its turn to hand over; false when it waits for that already.
func (e *Engine) inTurn(r *replicated, begin func(*group.Group) bool) bool {
	t := &e.turns
	t.Lock()
	if _, ok := t.all[r]; ok {
		t.Unlock()
		return false
	}
	if t.all == nil {
		t.all = make(map[*replicated]int)
	}
	t.all[r] = awaits
	t.waiting = append(t.waiting, turn{r, begin})
	t.Unlock()
	e.nextTurns()
	return true
}

// nextTurns begins as many as there is room for. A group's lock may be held.
func (e *Engine) nextTurns() {
	atOnce := turnsAtOnce * (1 + int(e.distances.nearest()/turnsRoundTrip))
	for _, x := range e.turns.next(atOnce) {
		x.r.do(func(g *group.Group) {
			if !x.begin(g) {
				e.endTurn(x.r)
			}
		})
	}
}

func (t *turns) next(atOnce int) []turn {
	t.Lock()
	defer t.Unlock()
	n := max(0, min(len(t.waiting), atOnce+len(t.waiting)/turnsShare-(len(t.all)-len(t.waiting))))
	begun := t.waiting[:n:n]
	if t.waiting = t.waiting[n:]; len(t.waiting) == 0 {
		t.waiting = nil
	}
	for _, x := range begun {
		t.all[x.r] = t.tick
	}
	return begun
}

// endTurn has the next one begin. A group's lock may be held.
func (e *Engine) endTurn(r *replicated) {
	t := &e.turns
	t.Lock()
	at, ok := t.all[r]
	if ok = ok && at != awaits; ok {
		delete(t.all, r)
	}
	t.Unlock()
	if ok {
		e.nextTurns()
	}
}

// tickTurns ends what takes too long.
func (e *Engine) tickTurns() {
	t := &e.turns
	t.Lock()
	t.tick++
	n := len(t.all)
	for r, at := range t.all {
		if at != awaits && t.tick-at > turnTicks {
			delete(t.all, r)
		}
	}
	n -= len(t.all)
	t.Unlock()
	if n > 0 {
		e.nextTurns()
	}
}
