package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Without is what a leader says of a broker that is about to stop, or has just started.
type Without struct {
	// Behind: its replica had not caught up at the leader's last tick.
	Behind bool
	// Stops: without the broker too few replicas would be left that have everything, for a majority or for
	// min.insync.replicas, so that writes would wait or be refused.
	Stops bool
	// Always: that is so however well the other replicas are.
	Always bool
}

// Without judges a broker; ok is false when this broker does not lead the partition or the other has no vote
// in it.
func (p *Partition) Without(node kafkaproto.NodeID) (w Without, ok bool) {
	r := p.rep.Load()
	state, ok := p.Replication()
	if r == nil || !ok || !slices.Contains(*r.voters.Load(), node) {
		return Without{}, false
	}
	left := len(state.CaughtUp)
	if slices.Contains(state.CaughtUp, node) {
		left--
	}
	r.seen.Lock()
	defer r.seen.Unlock()
	w.Behind = slices.ContainsFunc(r.seen.all, func(n noted) bool { return n.node == node && !n.caughtUp })
	w.Always = !r.seen.failsOver && int(r.seats.Load()) <= r.required(true)
	w.Stops = left < r.required(true)
	return w, true
}
