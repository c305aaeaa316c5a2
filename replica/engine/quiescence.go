package engine

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/replica/group"
)

// A write does not end quiescence. The follower appends without ticks, because the leader table shows that its leader
// lives (E8). The leader gets ticks only until every follower has confirmed the write:
//
//	leader    append ──► acknowledgements ──► commit index, in the next append or heartbeat ──► confirmations ──► no ticks
//	follower  no ticks at any time; each response carries its commit index
//
// Raft's heartbeats therefore run for as long as an append, a response or the commit index may have been lost.
//
// Raft ignores the Commit field of responses. It is zero if the follower has ticks, or runs a release before 0.9. Such a
// follower campaigns unless it receives heartbeats, so its leader sends them for quietAfter ticks after each write.
// Any other event, such as a vote, a rejection or a call, also gives the group that many ticks.

// quiescence decides whether a group gets ticks. The group's lock guards it.
type quiescence struct {
	idle    int  // ticks since the last event that needs Raft's heartbeats
	resting bool // the group gets no ticks
	// followersRest is true if, at this leader's last tick, every follower had reported that it is quiescent.
	followersRest bool
}

// noteEvents gives the group the ticks that the events of a round need. It runs before Raft sees them.
func (r *replicated) noteEvents(in *inbox) {
	writes, news := len(in.proposals) > 0, len(in.calls) > 0
	for i := range in.msgs {
		switch m := &in.msgs[i].Raft; {
		case r.noteConfirmation(m):
			news = true
		case isWrite(m):
			writes = true
		case m.Type != pb.MsgHeartbeat && m.Type != pb.MsgHeartbeatResp:
			news = true
		}
	}

	switch {
	case news || writes && r.writesNeedHeartbeats():
		r.disturb()
	case !r.resting:
	case len(in.questions) > 0: // the group rests again once they are answered
		r.rouse()
	case writes && r.g.Role().Leading:
		r.e.activate(r)
	}
}

// isWrite reports whether a message is a step of a write that succeeds and leaves the configuration as it is.
func isWrite(m *pb.Message) bool {
	if m.Type == pb.MsgAppResp {
		return !m.Reject
	}
	return m.Type == pb.MsgApp && !slices.ContainsFunc(m.Entries, func(e pb.Entry) bool { return e.Type != pb.EntryNormal })
}

// writesNeedHeartbeats reports whether a write restarts the count of idle ticks. In a managed group it always does.
func (r *replicated) writesNeedHeartbeats() bool {
	role := r.g.Role()
	if r.managed || role.Leader == 0 || !r.g.ConfDurable() { // only a tick repeats a failed write of the configuration
		return true
	}

	// makeWay needs an active successor, and after a quorum check none is until the next heartbeat.
	return role.Leading && (!r.followersRest || r.e.Full())
}

// disturb gives the group at least quietAfter ticks.
func (r *replicated) disturb() {
	if r.resting || r.idle >= quietAfter {
		r.rouse()
	}
	r.idle = 0
	r.followersRest = false
}

// noteOutput disturbs a group in which a write had more than its usual effect. It runs before the output is sent.
func (r *replicated) noteOutput(out *group.Output) {
	unusual := out.RoleChanged || out.Conf != nil || r.g.Blocked() != nil || r.idle < quietAfter
	if r.resting && unusual && r.dead == nil {
		r.disturb()
	}
}

func isConfirmation(m *pb.Message) bool {
	return (m.Type == pb.MsgAppResp || m.Type == pb.MsgHeartbeatResp) && !m.Reject
}

// confirm adds the commit index to a response of a quiescent follower.
func (r *replicated) confirm(m *pb.Message) {
	if r.resting && !r.managed && isConfirmation(m) {
		m.Commit = r.g.Commit()
	}
}

// noteConfirmation records the commit index in a follower's response. It reports whether the follower has ceased to be
// quiescent.
func (r *replicated) noteConfirmation(m *pb.Message) (woke bool) {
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
	leading := r.g.Role().Leading
	r.followersRest = leading
	if leading {
		r.g.Progress(func(id uint64, _ group.Progress) {
			r.followersRest = r.followersRest && (id == r.self || r.followers.get(id).confirmed > 0)
		})
	}

	if r.mayRest() {
		r.commits.reset(r.commits[0]) // the history counts ticks, and none passes until the next write
		r.e.rest(r)
	}
}

// awaitsConfirmation reports whether a quiescent follower may lack a commit index.
func (r *replicated) awaitsConfirmation(id, commit uint64) bool {
	confirmed := r.followers.get(id).confirmed
	return confirmed > 0 && confirmed < commit
}
