package engine

import (
	"iter"
	"sync"

	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

// turns paces and counts the broker's leadership transfers. Its lock may be taken under a group's lock.
type turns struct {
	sync.Mutex
	queue  leadership.Turns[*replicated]
	counts map[leadership.Reason]uint64
}

// inTurn calls the group's useTurn when its turn comes. It does nothing if the group awaits a turn or has one.
func (e *Engine) inTurn(r *replicated) { e.changeTurns(func() bool { return e.turns.queue.Ask(r) }) }

func (e *Engine) endTurn(r *replicated) { e.changeTurns(func() bool { return e.turns.queue.End(r) }) }

func (e *Engine) tickTurns() { e.changeTurns(e.turns.queue.Tick) }

// changeTurns calls change under the lock. If that returns true, it begins the turns that the limit now allows.
func (e *Engine) changeTurns(change func() bool) {
	var begun []*replicated
	e.turns.Lock()
	if change() {
		begun = e.turns.queue.Next(e.distances.nearest())
	}
	e.turns.Unlock()

	for _, r := range begun {
		r.do(func(*group.Group) {
			if !r.useTurn() {
				e.endTurn(r)
			}
		})
	}
}

func (t *turns) count(reason leadership.Reason) {
	t.Lock()
	defer t.Unlock()
	if t.counts == nil {
		t.counts = make(map[leadership.Reason]uint64)
	}
	t.counts[reason]++
}

// Transfers returns, for each reason, how often a leader on this broker has begun to give way.
func (e *Engine) Transfers() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for reason := range leadership.Reasons() {
			e.turns.Lock()
			n := e.turns.counts[reason]
			e.turns.Unlock()
			if !yield(string(reason), n) {
				return
			}
		}
	}
}
