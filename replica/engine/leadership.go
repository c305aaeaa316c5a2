package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

// Package leadership decides when a leader gives way. This file collects its facts and carries out its decisions.
// The caller of each method of replicated holds mu.

const (
	// returnTicks is the minimum time for which a replica leads in place of a preferred one. So a broker that has just
	// handed over for a shutdown does not get its partitions back, and one that restarts repeatedly gets none.
	returnTicks = 100
	// diskRetryTicks separates two transfers because of the disk. It is the duration of an election, and holds 13 round
	// trips of 150 ms, of which a transfer takes three.
	diskRetryTicks = 20
)

// tenure is what a replica remembers for the decisions of its current leadership.
type tenure struct {
	returnAt int  // the tick from which the leadership may return to a preferred replica
	leaving  bool // a reassignment waits only for this replica to give way
	trailed  bool // the awaited turn is for a slow disk, which may have caught up for a moment by then
}

// facts are those of a leader. request is nil, or names the possible successors.
func (r *replicated) facts(request *handover) *leadership.Facts {
	e := r.e
	f := &leadership.Facts{
		Ready:            r.g.Role().Ready,
		Offline:          r.p.log.Offline() != nil,
		Stopping:         r.departure.wanted.Load(),
		Refusing:         r.refusesClients(e.self),
		Starving:         r.shortage.starving.Load(),
		Starved:          r.isStarved() && r.g.CanResign(),
		Blocked:          r.g.Blocked() != nil,
		Full:             e.Full() && !r.p.log.Config().Internal,
		Slow:             e.disk.hung.Load() || e.DiskSlow() || r.tenure.trailed,
		DiskRetryPending: r.ticks < r.diskRetryAt,
		Leaving:          r.tenure.leaving,
		Placed:           r.reported,
		Rebalances:       !r.managed && !e.keepsLeaders.Load(),
		Settled:          r.ticks >= r.tenure.returnAt,
		Ranked:           r.ranked.Load(),
		Position:         slices.IndexFunc(r.target, func(m Replica) bool { return m.ID == r.self }),
	}
	f.Trails = f.Slow && (r.tenure.trailed || r.trailsCommit())
	if f.Position < 0 {
		f.Position = len(r.target)
	}
	if request != nil {
		f.Request, f.RequestedNodes = request.reason, request.nodes
	}

	if f.NeedsReplicas() {
		r.addReplicas(f)
	}
	return f
}

func (r *replicated) addReplicas(f *leadership.Facts) {
	e, conf := r.e, r.g.Conf()
	f.Voters, f.Joint = len(conf.Voters), len(conf.VotersOutgoing) > 0

	add := func(id uint64, leaving bool) {
		node, known := r.nodes[id]
		p := r.progressOf(id)
		f.Replicas = append(f.Replicas, leadership.Replica{
			ID: id, Node: node, Leaving: leaving, Voter: slices.Contains(conf.Voters, id), Offline: !known || r.followers.get(id).unfit,
			Match: p.Match, CaughtUp: r.isNear(id, &p), InSync: r.isInSync(id, &p), Active: p.Active,
			Up: e.lives(node), Down: e.isDead(node), Stopping: e.isStopping(node), Rejoining: e.rejoining.holds(node, r),
			Full: !r.hasRoom(node), Refusing: r.refusesClients(node),
		})
	}
	for _, m := range r.target {
		if m.ID != r.self {
			add(m.ID, m.Learner)
		}
	}
	for _, id := range conf.Voters {
		if id != r.self && !r.wants(id) {
			add(id, len(r.target) > 0) // A managed group has no target before Place.
		}
	}
}

// tickLeadership asks for a turn if the leader should give way. A resignation needs none, because no write can commit.
func (r *replicated) tickLeadership() {
	d := leadership.Decide(r.facts(nil))
	r.tenure.trailed = d.Reason == leadership.DiskSlow
	if r.tenure.trailed && r.e.disk.hung.Load() {
		r.e.noteSlowDisk()
	}

	if d.Action == leadership.Resign {
		r.carryOut(d)
	} else if d.Action != leadership.Stay {
		r.e.inTurn(r)
	}
}

// awaitsTransfer reports whether the passing of time alone may let the leader give way.
func (r *replicated) awaitsTransfer() bool {
	f := r.facts(nil)
	return f.AwaitsPreferred() || f.AwaitsServing()
}

// useTurn decides again, because the facts may have changed during the wait. It reports whether a transfer has begun.
func (r *replicated) useTurn() bool {
	if !r.g.Role().Leading {
		return false
	}
	if r.answerRequests() {
		return true
	}

	facts := r.facts(nil)
	d := leadership.Decide(facts)
	r.departure.wanted.Store(false)
	r.tenure.trailed = false
	r.carryOut(d)

	if facts.Stopping && d.Successor != 0 {
		r.beginDeparture()
	}
	return d.Successor != 0
}

func (r *replicated) carryOut(d leadership.Decision) {
	switch d.Action {
	case leadership.Stay:
		return
	case leadership.Transfer:
		r.g.TransferLeader(d.Successor)
	case leadership.Yield:
		r.g.Yield(d.Successor)
	case leadership.Resign:
		r.resignStarved()
	}
	r.report(d)

	switch d.Reason {
	case leadership.DiskSlow:
		r.setLeftSlowDisk(true)
		fallthrough
	case leadership.WriteBlocked, leadership.DiskFull:
		r.diskRetryAt = r.ticks + diskRetryTicks
	case leadership.Preferred: // Raft abandons a transfer that fails, and each attempt blocks writes.
		r.tenure.returnAt = r.ticks + returnTicks
	}
}

// report logs and counts a decision that was carried out.
func (r *replicated) report(d leadership.Decision) {
	r.e.turns.count(d.Reason)
	if d.Successor != 0 {
		r.e.log.Info("transferring the leadership", "partition", r.p.tp.String(), "reason", string(d.Reason), "node", r.nodes[d.Successor])
	}
}

// SetRanked changes Spec.Ranked of an open partition.
func (p *Partition) SetRanked(ranked bool) {
	if r := p.rep.Load(); r != nil && r.ranked.Swap(ranked) != ranked {
		r.do(func(*group.Group) {}) // A quiescent leader may have to give way now.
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

// SetLeaderRebalance sets auto.leader.rebalance.enable.
func (e *Engine) SetLeaderRebalance(on bool) { e.keepsLeaders.Store(!on) }
