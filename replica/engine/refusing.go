package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// SetRefusing names this broker if it replicates but serves no ordinary client, and the others that may do so. Another
// broker counts only while its heartbeats also decline leadership. Such brokers lead only what no other can lead.
func (e *Engine) SetRefusing(nodes []kafkaproto.NodeID) {
	e.brokers.mu.Lock()
	before := e.brokers.refusing
	e.brokers.refusing = slices.Clone(nodes)
	e.brokers.mu.Unlock()
	if slices.Equal(before, nodes) {
		return
	}

	for _, n := range before {
		if !slices.Contains(nodes, n) {
			e.rejoining.forgetSlow(n)
		}
	}

	for _, p := range e.All() {
		if r := p.rep.Load(); r != nil && r.lead.Load().Leading {
			r.do(func(*group.Group) {}) // A quiescent leader may have to give way now.
		}
	}
}

// DeclinesLeadership reports whether the other brokers should return no leadership to this one. The heartbeats have one
// flag for both causes, which earlier releases obey too.
func (e *Engine) DeclinesLeadership() bool { return e.DiskSlow() || e.mayRefuse(e.self) }

func (e *Engine) mayRefuse(n kafkaproto.NodeID) bool {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	return slices.Contains(e.brokers.refusing, n)
}

// refusesClients reports whether this group's clients could not use a broker. The metadata log has no clients.
func (r *replicated) refusesClients(n kafkaproto.NodeID) bool {
	if r.managed || !r.e.mayRefuse(n) {
		return false
	}
	return n == r.e.self || r.e.rejoining.isSlow(n)
}
