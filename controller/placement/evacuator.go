package placement

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// evacuator plans the repairs and drains, which move the replicas of lost and draining brokers. They are the only moves
// that must happen even if they worsen the balance, so only disk space limits them (L11). The package comment lists the steps.
//
// It changes the same work as the later steps of a plan. Those cannot reach its rules.
type evacuator struct {
	*work
	// standIns has for each node the lost brokers whose remaining replicas it can all take, each with the floor for that.
	standIns []map[kafkaproto.NodeID]float64
}

// newEvacuator must precede the plan's first move.
func newEvacuator(w *work) *evacuator {
	ev := &evacuator{work: w}
	for _, n := range w.nodes {
		ev.standIns = append(ev.standIns, ev.standsIn(n))
	}
	return ev
}

// floor is the free share that a broker must keep when it gets p's replica from a leaving broker, unless a drain may go further.
func (ev *evacuator) floor(p *part, replicas []kafkaproto.NodeID, from kafkaproto.NodeID, to *node) float64 {
	switch {
	case p.coordinates():
		return ev.boundedFloor(0)
	case ev.leaving(from) == CauseLost:
		return ev.repairFloor(replicas, from, to)
	}
	return ev.limits.MinFree
}

// stop takes back the repairs and drains whose destination has filled, and the repairs that would share a rack although
// the lost broker has returned.
func (ev *evacuator) stop() {
	for _, p := range ev.parts {
		if !p.revertible() {
			continue
		}

		if full := ev.overfilled(p); full != nil {
			ev.revert(p, Move{Cause: CauseStopped, Broker: full.ID})
		} else if ev.obsolete(p) {
			ev.revert(p, Move{Cause: CauseReturned, Broker: p.Removing[0]})
		}
	}
}

// overfilled returns a destination of a repair or drain that has too little space left, or nil.
func (ev *evacuator) overfilled(p *part) *node {
	if ev.urgency(p.Removing) == 0 {
		return nil
	}

	for _, id := range p.Adding {
		n := ev.byID[id]
		floor := ev.limits.MinFree
		for _, leaving := range p.Removing {
			floor = min(floor, ev.floor(p, p.Replicas, leaving, n))
		}
		if slices.ContainsFunc(p.Removing, ev.draining) {
			floor = min(floor, lowerFloor*ev.limits.MinFree, ev.boundedFloor(n.standing.peersFree))
		}
		if !p.Automatic {
			floor = ev.boundedFloor(0)
		}
		if !n.Fenced && !n.keeps(stopBelow*floor, n.reportedFree, 0) {
			return n
		}
	}
	return nil
}

// obsolete reports whether spread would undo the balancer's own reassignment of p.
func (ev *evacuator) obsolete(p *part) bool {
	unusable := func(id kafkaproto.NodeID) bool { return ev.byID[id] == nil || !ev.byID[id].takes }
	return p.Automatic && !slices.ContainsFunc(p.Removing, unusable) && ev.shared(p.original()) < ev.shared(p.Replicas)
}
