package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// SetRefusing names the brokers that replicate but serve no ordinary client, which may include this one.
// They lead only the partitions that no other broker can lead.
func (e *Engine) SetRefusing(nodes []kafkaproto.NodeID) {
	e.brokers.mu.Lock()
	changed := !slices.Equal(e.brokers.refusing, nodes)
	e.brokers.refusing = slices.Clone(nodes)
	e.brokers.mu.Unlock()
	if !changed {
		return
	}

	for _, p := range e.All() {
		if r := p.rep.Load(); r != nil && r.lead.Load().Leading {
			r.do(func(*group.Group) {}) // A quiescent leader may have to give way now.
		}
	}
}

// refusesClients reports whether this group's clients could not use a broker. The metadata log has no clients.
func (r *replicated) refusesClients(n kafkaproto.NodeID) bool {
	r.e.brokers.mu.Lock()
	defer r.e.brokers.mu.Unlock()
	return !r.managed && slices.Contains(r.e.brokers.refusing, n)
}
