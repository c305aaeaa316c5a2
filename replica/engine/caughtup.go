package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
)

// caughtUpTicks is how far a caught-up replica may trail while it makes progress. Under load every follower trails.
const caughtUpTicks = 10

// Replication is a leader's verdict on its replicas. All health checks are based on it.
type Replication struct {
	// CaughtUp lists the brokers whose replicas have caught up, the leader's included. Such a replica is a voter, has
	// responded since its broker last came up, and holds what was committed a tick and a round trip ago, or a second
	// earlier if it is making progress. In a two-replica partition
	// with failover it is also eligible. The ISR is more lenient: it tolerates replica.lag.time.max.ms of lag, and a new
	// leader starts with all voters in it.
	CaughtUp []kafkaproto.NodeID
}

// evidence is what a follower has shown to the leader in its current term.
type evidence struct {
	responded bool   // since the last tick
	session   uint64 // of its broker when it last responded; see Engine.session
	match     uint64 // at the last tick
	validTo   int    // the tick until which it may trail
}

// noteResponse records that a follower is running. The caller holds mu.
func (r *replicated) noteResponse(m *raftdata.Message) {
	ev := r.followers.get(m.From).evidence
	if ev != nil && (m.Type == raftdata.MsgHeartbeatResp || m.Type == raftdata.MsgAppResp && !m.Reject) {
		ev.responded = true
	}
}

// hasCaughtUp updates the evidence of a follower at a tick and returns the verdict, with the session for which it holds.
// The caller holds mu and leads.
func (r *replicated) hasCaughtUp(id uint64, p *group.Progress) (caughtUp bool, session uint64) {
	ev := r.followers.get(id).evidence
	if ev == nil {
		ev = &evidence{responded: p.Match > 0}
		r.followers.edit(id).evidence = ev
	}
	if ev.responded {
		if now := r.e.session(r.nodes[id]); now != ev.session {
			ev.session, ev.validTo = now, 0
		}
		ev.responded = false
	}
	current, advanced := p.Match > 0 && p.Match >= r.dueFrom(id), p.Match > ev.match
	if ev.match = p.Match; current {
		ev.validTo = r.ticks + caughtUpTicks
	}
	eligible := !r.failover.Enabled || r.g.Peer() == 0 || r.bothEligible()
	return (current || advanced && r.ticks < ev.validTo) && !p.Learner && !r.followers.get(id).unfit && eligible, ev.session
}

// session counts how often a broker has come up.
func (e *Engine) session(n kafkaproto.NodeID) uint64 {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	return e.brokers.sessions[n]
}

// Replication returns false unless this broker leads the partition and is ready.
func (p *Partition) Replication() (Replication, bool) {
	if !p.Serving() {
		return Replication{}, false
	}
	out := Replication{CaughtUp: slices.Clone(p.self)}
	r := p.rep.Load()
	if r == nil {
		return out, true
	}
	r.seen.Lock()
	defer r.seen.Unlock()
	for _, n := range r.seen.all {
		switch {
		case !n.caughtUp || r.e.isDead(n.node):
		case n.session == r.e.session(n.node):
			out.CaughtUp = append(out.CaughtUp, n.node)
		default:
			r.do(func(*group.Group) {}) // a quiescent leader must send a heartbeat to find out
		}
	}
	return out, true
}
