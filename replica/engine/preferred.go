package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// returnTicks is how long a broker leads in the place of the preferred one at least: who has just handed
// over because he stops is not given the lead back, and a broker that comes and goes takes nothing along.
const returnTicks = 100

// ahead returns the replicas to which this leader should yield. Leadership only moves towards the front of the list in
// the metadata, so brokers that disagree about Spec.Ranked cannot pass it back and forth. The caller holds mu and leads.
func (r *replicated) ahead() []Replica {
	if r.managed || len(r.target) == 0 || r.e.keepsLeaders.Load() {
		return nil
	}
	if !r.ranked.Load() {
		return r.target[:1]
	}
	if at := slices.IndexFunc(r.target, func(m Replica) bool { return m.ID == r.self }); at >= 0 {
		return r.target[:at]
	}
	return r.target
}

// couldLead reports whether another replica could take over once it has caught up.
func (r *replicated) couldLead(m Replica) bool {
	return m.ID != r.self && !m.Learner && !r.followers.get(m.ID).unfit && r.e.lives(m.Node) && r.hasRoom(m.Node)
}

// mayReturnTo is couldLead for a transfer that nobody has requested.
func (r *replicated) mayReturnTo(m Replica) bool {
	return r.couldLead(m) && !r.e.rejoining.holds(m.Node, r)
}

// yields reports whether a replica that is to lead instead of this one could. The caller holds mu and leads.
func (r *replicated) yields() bool {
	if r.ticks-r.ledSince < returnTicks { // These ticks must pass also while that broker is rejoining.
		return slices.ContainsFunc(r.ahead(), r.couldLead)
	}
	return slices.ContainsFunc(r.ahead(), r.mayReturnTo)
}

// firstReady returns the first of the eligible replicas that can take over now, or 0. The caller holds mu and leads.
func (r *replicated) firstReady(replicas []Replica, eligible func(Replica) bool) uint64 {
	for _, m := range replicas {
		// A stop can outlast returnTicks. And when a whole rack shuts down, its brokers must not pass leadership to each other.
		if r.e.isStopping(m.Node) || !eligible(m) {
			continue
		}

		ready := false
		r.g.Progress(func(id uint64, p group.Progress) {
			ready = ready || (id == m.ID && !p.Learner && r.isNear(id, &p))
		})
		if ready {
			return m.ID
		}
	}
	return 0
}

// giveBack hands the lead back to the preferred replica, once that has everything (auto.leader.rebalance).
func (r *replicated) giveBack() {
	if !r.reported || r.ticks-r.ledSince < returnTicks {
		return
	}
	to := r.firstReady(r.ahead(), r.mayReturnTo)
	if to == 0 {
		return
	}

	r.ledSince = r.ticks // asked for once; raft gives it up after an election timeout
	r.e.inTurn(r, func(g *group.Group) bool {
		stillWanted := func(m Replica) bool { return m.ID == to && r.couldLead(m) }
		if !g.Role().Leading || !slices.ContainsFunc(r.ahead(), stillWanted) {
			return false
		}
		g.TransferLeader(to)
		return true
	})
}

// SetRanked changes Spec.Ranked of an open partition.
func (p *Partition) SetRanked(ranked bool) {
	if r := p.rep.Load(); r != nil && r.ranked.Swap(ranked) != ranked {
		r.do(func(*group.Group) {}) // a quiescent leader may have to yield now
	}
}

// wakeRanked wakes the ranked partitions that this broker leads and that have a voter on another, which can lead again.
func (e *Engine) wakeRanked(n kafkaproto.NodeID) {
	for _, p := range e.All() {
		if r := p.rep.Load(); r != nil && r.ranked.Load() && r.lead.Load().Leading && slices.Contains(*r.voters.Load(), n) {
			r.do(func(*group.Group) {})
		}
	}
}

// SetLeaderRebalance says whether preferred replicas are given the lead back by themselves
// (auto.leader.rebalance.enable).
func (e *Engine) SetLeaderRebalance(on bool) { e.keepsLeaders.Store(!on) }
