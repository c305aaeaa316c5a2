package engine

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// Detour is a second link for appends, which is slower than the transport but cheaper. Like the transport it may lose,
// delay or repeat a message, so no guarantee depends on it. Responses, heartbeats and votes never take it.
type Detour interface {
	// Send offers an append whose payload is read from the log later. It must not block. If it returns false, the engine
	// uses the transport. The link passes the appends to Engine.Raft on the follower's broker in order, and calls
	// Engine.Unreachable for those that it loses.
	Send(to kafkaproto.NodeID, m transport.Message) bool
}

// SetDetour sets the link of the partitions with Spec.Detour.
func (e *Engine) SetDetour(d Detour) { e.detour.Store(&d) }

// detourTicks is how long an append on the detour may stay unacknowledged. It exceeds the link's own deadline, and so
// detects only a loss after the delivery, or a stalled follower. It is well below stalledTicks.
const detourTicks = 25

// detours describes the values of followerState.detour. The group's lock guards it.
type detours struct {
	term  uint64 // in which they were created
	count int
}

// detoured is one follower.
type detoured struct {
	id     uint64
	rank   int    // its position in the order of creation, in which setDetour recalls
	last   uint64 // the index of the last entry that took the detour; 0 after a recall
	oldest logEnd // an index that it has yet to acknowledge, and since when
	resume uint64 // entries go directly until it has acknowledged this index

	// The follower may trail by more than commitHistory covers, so it is compared with one commit point at a time.
	awaited commitPoint
	has     kafkaproto.Offset // it has acknowledged all records before this
}

// setDetour applies Spec.Detour. The caller holds mu, or is the only user.
func (r *replicated) setDetour(on bool) {
	r.detoured.Store(on)
	switch {
	case on && r.detours == nil:
		r.detours = new(detours)
	case !on && r.detours != nil:
		ranked := make([]*detoured, r.detours.count)
		for _, f := range r.followers {
			if f.detour != nil {
				ranked[f.detour.rank] = f.detour
				f.detour = nil
			}
		}

		for _, f := range ranked {
			if f != nil { // forgetFormer leaves gaps
				r.recall(f)
			}
		}
		r.detours = nil
	}
}

// detouredOf returns the state of a follower in the current term. The caller holds mu, and has checked r.detours.
func (r *replicated) detouredOf(id uint64) *detoured {
	d := r.detours
	if term := r.g.Role().Term; term != d.term {
		*d = detours{term: term}
		for _, f := range r.followers {
			f.detour = nil
		}
	}

	f := r.followers.edit(id)
	if f.detour == nil {
		f.detour = &detoured{id: id, rank: d.count}
		d.count++
	}
	return f.detour
}

// divert reports whether it has disposed of an append, which otherwise goes directly. The caller holds mu.
func (r *replicated) divert(to uint64, m *transport.Message) bool {
	f, p := r.detouredOf(to), r.progressOf(to)
	pending := p.Match < f.last
	link := r.e.detour.Load()

	switch {
	case link == nil || !r.mayDetour(f, &p):
	case m.Payload == nil && !pending: // There are no bytes to save.
		return false
	case len(m.Raft.Entries) == 0: // It would overtake, and be rejected. Heartbeats also carry the commit index.
		return true
	case (*link).Send(r.nodes[to], r.g.FromLog(m)):
		f.last = m.Raft.Index + uint64(len(m.Raft.Entries))
		if !pending {
			f.oldest = logEnd{index: f.last, tick: r.ticks}
		}
		m.Drop()
		return true
	}

	if !r.recall(f) {
		return false
	}
	m.Drop() // It would overtake, and Raft repeats it with the others.
	return true
}

// isIdleHeartbeat reports whether a message is a heartbeat that tells a quiescent follower nothing, while its appends are
// on the detour. It could not repair their loss either: tickDetours does that. The caller holds mu.
func (r *replicated) isIdleHeartbeat(to uint64, m *raftdata.Message) bool {
	if m.Type != raftdata.MsgHeartbeat || len(m.Context) > 0 || !r.quiescence.isIdle() {
		return false
	}

	confirmed := r.followers.get(to).confirmed
	return confirmed > 0 && confirmed >= m.Commit && r.progressOf(to).Match < r.detouredOf(to).last
}

// mayDetour is false whenever a delay would hold up more than this partition's writes, or prolong a follower's recovery.
func (r *replicated) mayDetour(f *detoured, p *group.Progress) bool {
	node, member := r.nodes[f.id]
	state := r.followers.get(f.id)
	queued := len(state.held) > 0 || state.backlog != nil
	keepsUp := p.Replicating && !p.Learner && p.Match >= f.resume && !r.lags(f.id) && !queued
	if !member || !keepsUp || state.unfit || !r.e.lives(node) {
		return false
	}
	reconfigures := r.changeAt > r.g.Commit() || len(r.g.Conf().VotersOutgoing) > 0
	return r.g.Role().Ready && !reconfigures && !r.g.Transferring() && !r.e.isStopping(node) && !r.e.isStopping(r.e.self)
}

// recall counts a follower's pending appends as lost, and has Raft repeat them directly. It reports whether there were
// any. The caller holds mu.
func (r *replicated) recall(f *detoured) bool {
	if !r.g.Role().Leading || r.progressOf(f.id).Match >= f.last {
		return false
	}

	f.last, f.resume = 0, r.g.Tail()
	r.do(func(g *group.Group) {
		g.ReportUnreachable(f.id)
		if node, member := r.nodes[f.id]; member && g.Role().Leading && r.e.lives(node) {
			g.Heard(f.id) // Otherwise Raft would wait for the next heartbeat.
		}
	})
	return true
}

// tickDetours recalls the appends that are overdue, or that should no longer take the detour. The caller holds mu and leads.
func (r *replicated) tickDetours() {
	for _, peer := range *r.peers.Load() {
		f, p := r.detouredOf(peer.ID), r.progressOf(peer.ID)
		if p.Match >= f.awaited.index {
			f.has, f.awaited = f.awaited.end, r.commits[0]
		}
		if p.Match >= f.last {
			continue
		}

		if p.Match >= f.oldest.index {
			f.oldest = logEnd{index: f.last, tick: r.ticks}
		}
		if r.ticks-f.oldest.tick > detourTicks || !r.mayDetour(f, &p) {
			r.recall(f)
		}
	}
}

// excuseDetour lowers the index that is due from a follower whose next entries are on the detour, where detourTicks
// bounds their delay. The caller holds mu and leads.
func (r *replicated) excuseDetour(id, due uint64) uint64 {
	if match := r.progressOf(id).Match; match < r.detouredOf(id).last {
		return min(due, match)
	}
	return due
}
