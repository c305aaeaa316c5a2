package admin

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// Replication counts what happens to the partitions that this broker leads: elections, and replicas that
// fall out of sync and come back. The zero value counts nothing until Start.
type Replication struct {
	elections, elected atomic.Int64 // elected: nanoseconds without a leader, summed
	shrinks, expands   atomic.Int64

	mu     sync.Mutex
	clock  clock.Clock
	up     func(kafkaproto.NodeID) bool
	led    map[*engine.Partition]int            // replicas in sync on brokers that live
	alive  map[kafkaproto.NodeID]bool           // brokers of those, as last seen
	vacant map[kafkaproto.PartitionID]time.Time // since when nobody leads
}

// Start says who tells whether a broker lives. It is called before the first event.
func (r *Replication) Start(c clock.Clock, up func(kafkaproto.NodeID) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clock, r.up = c, up
	r.led = make(map[*engine.Partition]int)
	r.alive = make(map[kafkaproto.NodeID]bool)
	r.vacant = make(map[kafkaproto.PartitionID]time.Time)
}

// LeaderChanged is told of each change of a partition's leadership. Calls may overtake each other: what counts
// is how it is now.
func (r *Replication) LeaderChanged(p *engine.Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.up == nil {
		return
	}
	lead, id := p.Leadership(), p.ID()
	_, known := r.led[p]
	switch {
	case p.Offline() != nil: // It is deleted or has failed, and never leads again.
		delete(r.vacant, id)
	case lead.Leading && lead.Ready:
		if !known {
			r.elections.Add(1)
			if since, ok := r.vacant[id]; ok {
				r.elected.Add(int64(r.clock.Now().Sub(since)))
			}
			r.led[p] = len(lead.InSync) // who has just begun to lead counts all, the dead too
		}
		delete(r.vacant, id)
		r.countLocked(p, lead)
		return
	case lead.Leader >= 0 && !lead.Leading:
		delete(r.vacant, id)
	default:
		if _, ok := r.vacant[id]; !ok {
			r.vacant[id] = r.clock.Now()
		}
	}
	delete(r.led, p)
}

// countLocked compares the replicas in sync with those before.
func (r *Replication) countLocked(p *engine.Partition, lead engine.Leadership) {
	n := 0
	for _, node := range lead.InSync {
		up := r.up(node)
		r.alive[node] = up
		if up {
			n++
		}
	}
	switch before := r.led[p]; {
	case n < before:
		r.shrinks.Add(1)
	case n > before:
		r.expands.Add(1)
	}
	r.led[p] = n
}

// BrokersChanged is told that brokers may have died or come back.
func (r *Replication) BrokersChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed := false
	for node, was := range r.alive {
		if up := r.up(node); up != was {
			r.alive[node], changed = up, true
		}
	}
	if !changed {
		return
	}
	for p := range r.led {
		if lead := p.Leadership(); lead.Leading {
			r.countLocked(p, lead)
		} else { // it was deleted, or will be told of
			delete(r.led, p)
		}
	}
}
