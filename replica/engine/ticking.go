package engine

import (
	"maps"
	"slices"
	"sync"
)

// tickingGroups is the set of groups that get ticks. A group enters and leaves it under its own lock.
type tickingGroups struct {
	mu  sync.Mutex
	all map[*replicated]struct{}
}

func (t *tickingGroups) add(r *replicated) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all == nil {
		t.all = make(map[*replicated]struct{})
	}
	t.all[r] = struct{}{}
}

func (t *tickingGroups) remove(r *replicated) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.all, r)
}

func (t *tickingGroups) contains(r *replicated) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, found := t.all[r]
	return found
}

func (t *tickingGroups) list() []*replicated {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.AppendSeq(make([]*replicated, 0, len(t.all)), maps.Keys(t.all))
}

// Active is how many groups get ticks.
func (e *Engine) Active() int {
	e.ticking.mu.Lock()
	defer e.ticking.mu.Unlock()
	return len(e.ticking.all)
}
