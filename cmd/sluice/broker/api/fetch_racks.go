package api

import (
	"sync"
	"sync/atomic"
)

// otherRack stands for every rack that has no broker. A client chooses the name of its rack, and must not be able to
// add counters.
const otherRack = "other"

// rackBytes counts the bytes of Fetch responses by the consumer's rack.
type rackBytes struct {
	mu sync.Mutex
	to map[string]*atomic.Int64
}

func (r *rackBytes) counter(rack string) *atomic.Int64 {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.to == nil {
		r.to = make(map[string]*atomic.Int64)
	}
	if r.to[rack] == nil {
		r.to[rack] = new(atomic.Int64)
	}
	return r.to[rack]
}

// crossRackCounter returns the counter for a consumer in another rack, or nil if this broker has no rack.
func (b *Broker) crossRackCounter(own, consumer string) *atomic.Int64 {
	if own == "" {
		return nil
	}

	for _, n := range b.Controller.Image().Nodes() {
		if n.Rack == consumer {
			return b.crossRack.counter(n.Rack) // The consumer's string may alias its request.
		}
	}
	return b.crossRack.counter(otherRack)
}

// CrossRackFetchBytes returns the bytes of the Fetch responses to consumers that named another rack than this broker's,
// by that rack. Racks without a node are summed as "other". Share consumers name no rack in their fetches.
func (b *Broker) CrossRackFetchBytes() map[string]int64 {
	b.crossRack.mu.Lock()
	defer b.crossRack.mu.Unlock()

	all := make(map[string]int64, len(b.crossRack.to))
	for rack, sent := range b.crossRack.to {
		all[rack] = sent.Load()
	}
	return all
}
