package engine

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
)

// This file drives type quiescence from the events of a group's rounds. The caller holds the group's lock throughout.
//
// A write does not end quiescence. The follower appends without ticks, because the leader table shows that its leader
// lives (E8). The leader gets ticks only until every follower has confirmed the write:
//
//	leader    append ──► acknowledgements ──► commit index, in the next append or heartbeat ──► confirmations ──► no ticks
//	follower  no ticks at any time; each response carries its commit index
//
// Raft's heartbeats therefore run for as long as an append, a response or the commit index may have been lost.
//
// Raft ignores the Commit field of responses. It is zero if the follower has ticks. Such a follower campaigns unless it
// receives heartbeats, so its leader sends them for quietAfter ticks after each write.
// Any other event, such as a vote, a rejection or a call, also gives the group that many ticks.
//
// A leader does not wait for a voter whose broker is gone, once ticks would no longer change the ISR. Package liveness
// wakes it when that broker is heard again, and when the remaining voters cease to be a majority.

// Wake gives a quiet group ticks again: a replica may lag, or the leader must find out whether it still
// has a majority.
func (e *Engine) Wake(id kafkaproto.PartitionID) {
	if r := e.group(id); r != nil {
		r.do(func(*group.Group) {})
	}
}

// noteEvents gives the group the ticks that the events of a round need. It runs before Raft sees them.
func (r *replicated) noteEvents(in *inbox) {
	writes, news := len(in.proposals) > 0, len(in.calls) > in.quietCalls
	for i := range in.msgs {
		switch m := &in.msgs[i].Raft; {
		case r.noteConfirmation(m):
			news = true
		case isWrite(m):
			writes = true
		case m.Type != raftdata.MsgHeartbeat && m.Type != raftdata.MsgHeartbeatResp:
			news = true
		}
	}

	switch {
	case news || writes && r.writesNeedHeartbeats():
		r.disturb()
	case r.quiescence.hasTicks():
	case len(in.questions) > 0: // the group rests again once they are answered
		r.rouse()
	case writes && r.g.Role().Leading:
		r.resume()
	}
}

// isWrite reports whether a message is a step of a write that succeeds and leaves the configuration as it is.
func isWrite(m *raftdata.Message) bool {
	if m.Type == raftdata.MsgAppResp {
		return !m.Reject
	}
	return m.Type == raftdata.MsgApp && !slices.ContainsFunc(m.Entries, func(e raftdata.Entry) bool { return e.Type != raftdata.EntryNormal })
}

// writesNeedHeartbeats reports whether a write restarts the count of idle ticks. In a managed group it always does.
func (r *replicated) writesNeedHeartbeats() bool {
	role := r.g.Role()
	if r.managed || role.Leader == 0 || !r.g.ConfDurable() { // only a tick repeats a failed write of the configuration
		return true
	}

	// A full leader needs an active successor, and after a quorum check none is until the next heartbeat.
	return role.Leading && (!r.quiescence.followersRest || r.e.Full())
}

// disturb gives the group at least quietAfter ticks.
func (r *replicated) disturb() {
	if r.quiescence.disturb() {
		r.rouse()
	}
}

// resume gives the group ticks until it has no pending work.
func (r *replicated) resume() {
	if r.quiescence.resume() {
		r.e.ticking.add(r)
	}
}

// rouse gives a group that may have rested its ticks back. Its leader has heard nobody meanwhile: what the
// brokers have heard of each other counts in place of that, or the leader could be taken for cut off by the
// next tick, before any answer comes. The caller holds mu.
func (r *replicated) rouse() {
	r.resume()
	if !r.g.Role().Leading {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(r.nodes)) { // who lags is sent to at once, and a simulation repeats itself
		if id != r.self && r.e.lives(r.nodes[id]) {
			r.g.Heard(id)
		}
	}
}

// stopTicks ends the ticks of a group that is out of use.
func (r *replicated) stopTicks() {
	r.quiescence.stop()
	r.e.ticking.remove(r)
}

// noteOutput disturbs a group in which a write had more than its usual effect. It runs before the output is sent.
func (r *replicated) noteOutput(out *group.Output) {
	unusual := out.RoleChanged || out.Conf != nil || r.g.Blocked() != nil
	if r.quiescence.mustWake(unusual) {
		r.disturb()
	}
}

func isConfirmation(m *raftdata.Message) bool {
	return (m.Type == raftdata.MsgAppResp || m.Type == raftdata.MsgHeartbeatResp) && !m.Reject
}

// confirm adds the commit index to a response of a quiescent follower.
func (r *replicated) confirm(m *raftdata.Message) {
	if !r.quiescence.hasTicks() && !r.managed && isConfirmation(m) {
		m.Commit = r.g.Commit()
	}
}

// noteConfirmation records the commit index in a follower's response. It reports whether the follower has ceased to be
// quiescent.
func (r *replicated) noteConfirmation(m *raftdata.Message) (woke bool) {
	if role := r.g.Role(); !isConfirmation(m) || !role.Leading || m.Term != role.Term {
		return false
	}
	at, known := r.followers.search(m.From)
	if !known {
		return false
	}

	f := r.followers[at]
	if m.Commit > 0 {
		f.confirmed = max(f.confirmed, m.Commit)
		return false
	}
	woke = f.confirmed > 0
	f.confirmed = 0
	return woke
}

// tickQuiescence ends the group's ticks if it needs none. It is the last step of a tick.
func (r *replicated) tickQuiescence() {
	followersRest := r.g.Role().Leading
	if followersRest {
		r.g.Progress(func(id uint64, _ group.Progress) {
			followersRest = followersRest && (id == r.self || r.followers.get(id).confirmed > 0 || r.isGone(id))
		})
	}
	r.quiescence.noteFollowers(followersRest)

	if r.quiescence.isIdle() && r.mayRest() {
		r.commits.reset(r.commits[0]) // the history counts ticks, and none passes until the next write
		r.quiescence.rest()
		r.e.ticking.remove(r)
	}
}

// mayRest reports whether an idle group has no work that needs ticks.
func (r *replicated) mayRest() bool {
	if r.g.Blocked() != nil || r.g.HasWork() || r.g.OwesCommit() || len(r.asked) > 0 {
		return false
	}
	if len(r.spare.proposals) > 0 { // this round proposes them after its tick
		return false
	}
	role := r.g.Role()
	if !role.Leading {
		node, ok := r.nodes[role.Leader]
		return ok && r.e.leadsStill(r.p.id, node, kafkaproto.LeaderEpoch(role.Term))
	}
	if !role.Ready || !r.reported || r.g.Transferring() || r.awaitsTransfer() { // only ticks end a failed transfer
		return false
	}
	return r.replicasNeedNoTicks()
}

// replicasNeedNoTicks reports whether a majority of the voters is up to date, and the leader need not wait for any other replica.
func (r *replicated) replicasNeedNoTicks() bool {
	current, waits := 0, false
	r.g.Progress(func(id uint64, p group.Progress) {
		switch {
		case !r.isUpToDate(id, &p):
			waits = waits || !r.mayLeaveBehind(id, &p)
		case !p.Learner:
			current++
		}
	})
	return !waits && current >= int(r.quorum.Load()) // without a majority, only ticks make the leader step down
}

// isUpToDate reports whether a replica is alive and has the whole log, which is committed.
func (r *replicated) isUpToDate(id uint64, p *group.Progress) bool {
	hasLog := p.Match == p.LastIndexHere && p.Commit == p.LastIndexHere
	reached := id == r.self || p.Replicating
	return hasLog && reached && r.e.lives(r.nodes[id]) && !r.awaitsConfirmation(id, p.Commit)
}

// mayLeaveBehind reports whether ticks would do nothing for a replica until its broker returns. That return wakes the
// leader only for a voter.
func (r *replicated) mayLeaveBehind(id uint64, p *group.Progress) bool {
	f := r.followers.get(id)
	leavesISR := p.Match < p.LastIndexHere && r.isInSync(id, p)
	sending := f.reserves() || f.shipDeadline > 0
	return !p.Learner && !leavesISR && !sending && r.isGone(id)
}

// isGone reports whether a replica's broker is down for all brokers. One behind a failed link still campaigns, so the
// other followers have ticks and need heartbeats. A managed group, of which there is one, always waits for its replicas.
func (r *replicated) isGone(id uint64) bool {
	node, known := r.nodes[id]
	if r.managed || !known || r.e.lives(node) {
		return false
	}

	if table := r.e.leaderTable(); table != nil { // It also knows of a broker that has been down since this one started.
		return table.Gone(node)
	}
	return r.e.isDead(node)
}

// awaitsConfirmation reports whether a quiescent follower may lack a commit index.
func (r *replicated) awaitsConfirmation(id, commit uint64) bool {
	confirmed := r.followers.get(id).confirmed
	return confirmed > 0 && confirmed < commit
}
