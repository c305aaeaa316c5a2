package classic

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// A generation is made in two phases.
//
//	Empty ──► PreparingRebalance ──► CompletingRebalance ──► Stable
//	            │   ▲  members join    │   the leader assigns    │
//	            ▼   └──────────────────┴─────────────────────────┘
//	          Empty                 somebody comes, goes or changes
//
// The join phase ends when everybody is there, or with the rebalance timeout. From Empty it waits
// group.initial.rebalance.delay.ms instead, once more as long as somebody came meanwhile, up to the
// rebalance timeout, so that a fleet that starts together makes one generation.

// armSession gives a member a whole session from now.
func (m *Machine) armSession(mb *member) {
	mb.heardAt = m.env.Now.Steady
	m.env.Timers.Set(&mb.session, m.env.Now.Steady+int64(mb.sessionTimeout))
}

// armPhase sets the end of the join or sync phase.
func (m *Machine) armPhase(g *group, afterMs int32) {
	g.phaseEndsAt = m.env.Now.Steady + int64(afterMs)
	m.env.Timers.Set(&g.phase, g.phaseEndsAt)
}

// transition moves the group to a state that its log does not tell.
func (m *Machine) transition(g *group, s State) {
	g.state, g.since = s, m.env.Now.Wall
}

// note reports that a member causes a rebalance. The placeholder of a migration has no ID and is no cause.
func (m *Machine) note(mb *member, cause shard.Cause, reason string) {
	if mb.id != "" {
		by := shard.Member{Client: shard.Client{ID: mb.clientID, Host: mb.host}, Instance: mb.instance, Protocol: shard.Classic}
		m.env.Rebalances.Note(mb.group.id, cause, by, reason)
	}
}

// rebalance begins a rebalance, or moves the one that runs on.
func (m *Machine) rebalance(g *group) {
	if g.state == PreparingRebalance {
		m.maybeCompleteJoin(g)
		return
	}
	m.prepareRebalance(g)
}

// prepareRebalance opens the join phase.
func (m *Machine) prepareRebalance(g *group) {
	if g.state == CompletingRebalance {
		for _, mb := range g.members {
			mb.assignment = nil
			if m.answerSync(mb, nil, kerr.RebalanceInProgress) {
				m.armSession(mb)
			}
		}
	}
	g.initial = g.state == Empty
	m.clearSyncing(g)
	m.transition(g, PreparingRebalance)
	if g.initial {
		g.joined = false
		g.delay = m.cfg.InitialDelayMs
		g.left = max(g.rebalanceTimeout()-g.delay, 0)
		m.armPhase(g, g.delay)
		return
	}
	m.maybeFinishWaiting(g)
	if g.state == PreparingRebalance {
		m.armPhase(g, g.rebalanceTimeout())
	}
}

// clearSyncing ends the wait for SyncGroups.
func (m *Machine) clearSyncing(g *group) {
	for _, mb := range g.members {
		mb.pending = false
	}
	g.syncing = 0
	m.env.Timers.Cancel(&g.phase)
}

// maybeCompleteJoin ends the join phase when everybody is there, except for the first generation,
// which waits out its delay.
func (m *Machine) maybeCompleteJoin(g *group) {
	if !g.initial {
		m.maybeFinishWaiting(g)
	}
}

// maybeFinishWaiting ends the join phase when everybody is there.
func (m *Machine) maybeFinishWaiting(g *group) {
	if g.state == PreparingRebalance && g.allJoined() {
		m.completeJoin(g)
	}
}

// phaseEnded is called when the join phase, the initial delay, or the wait for SyncGroups is over.
func (m *Machine) phaseEnded(g *group) {
	switch {
	case g.state == PreparingRebalance && g.initial && g.joined && g.left > 0:
		g.joined = false
		next := min(m.cfg.InitialDelayMs, g.left)
		g.left = max(g.left-g.delay, 0)
		g.delay = next
		m.armPhase(g, next)
	case g.state == PreparingRebalance:
		m.completeJoin(g)
	case g.syncing > 0: // who does not fetch its assignment is gone
		for _, mb := range slices.Clone(g.members) {
			if mb.pending {
				m.note(mb, shard.RebalanceTimeout, "")
				m.removeMember(g, mb)
			}
		}
		m.prepareRebalance(g)
	}
}

// completeJoin ends the join phase: dynamic members that have not come are out, one of those that
// are there leads, and everyone learns of the new generation.
func (m *Machine) completeJoin(g *group) {
	m.env.Timers.Cancel(&g.phase)
	for _, mb := range slices.Clone(g.members) {
		if mb.join == 0 && mb.instance == "" {
			m.note(mb, shard.RebalanceTimeout, "")
			m.removeMember(g, mb)
		}
	}
	if len(g.members) > 0 && !g.electLeader() {
		// Only static members are left, and none has come: wait until sessions run out.
		m.armPhase(g, g.rebalanceTimeout())
		return
	}
	g.initial = false
	g.generation++
	if len(g.members) == 0 {
		g.proto, g.leader = "", ""
		m.writeGroup(g.id, g.value(m.env.Now.Wall))
		return
	}
	g.proto = g.vote()
	g.computeSubscribed()
	m.transition(g, CompletingRebalance)
	for _, mb := range g.members {
		m.answerJoin(g, mb, m.joined(g, mb))
		m.armSession(mb)
		mb.isNew = false
		mb.pending = true
	}
	g.syncing = len(g.members)
	m.armPhase(g, g.rebalanceTimeout())
}

// electLeader keeps the leader if it has joined, or takes the oldest member that has; false when
// nobody has.
func (g *group) electLeader() bool {
	if mb := g.byID[g.leader]; mb != nil && mb.join != 0 {
		return true
	}
	for _, mb := range g.members {
		if mb.join != 0 {
			g.leader = mb.id
			return true
		}
	}
	return false
}

// sessionEnded is called when a member was not heard of for its session.
func (m *Machine) sessionEnded(mb *member) {
	if !mb.isNew && (mb.join != 0 || mb.sync != 0) {
		return // it waits for us; the answer begins a new session
	}
	g, cause := mb.group, shard.SessionTimeout
	if mb.isNew {
		cause = shard.JoinTimeout
	}
	m.note(mb, cause, "")
	m.removeMember(g, mb)
	m.memberLeft(g)
}

// memberLeft goes on with a group that somebody has left.
func (m *Machine) memberLeft(g *group) {
	switch g.state {
	case Stable, CompletingRebalance:
		m.prepareRebalance(g)
	case PreparingRebalance:
		m.maybeFinishWaiting(g)
	}
}

// removeMember takes a member out. A new member may still be waiting for its first answer: it is
// told to join again, if it is there at all.
func (m *Machine) removeMember(g *group, mb *member) {
	if mb.join != 0 {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.ErrorCode = kerr.UnknownMemberID.Code
		m.answerJoin(g, mb, resp)
	}
	m.answerSync(mb, nil, kerr.UnknownMemberID)
	m.env.Timers.Cancel(&mb.session)
	g.remove(mb)
}

// SyncRequest is a SyncGroup request.
type SyncRequest struct {
	Version          int16
	Group            string
	Member, Instance string
	Generation       int32
	ProtoType, Proto *string           // nil below v5
	Assignments      map[string][]byte // by member id, copied
}

// answerSync ends a parked SyncGroup; false when there is none.
func (m *Machine) answerSync(mb *member, g *group, code *kerr.Error) bool {
	if mb.sync == 0 {
		return false
	}
	m.replySync(mb.sync, g, mb.assignment, code)
	mb.sync = 0
	return true
}

// replySync answers a SyncGroup: with the assignment when code is nil, which needs g.
func (m *Machine) replySync(to coord.Ticket, g *group, assignment []byte, code *kerr.Error) {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.ErrorCode = codeOf(code)
	if code == nil {
		resp.ProtocolType, resp.Protocol = wire.Nullable(g.protoType), wire.Nullable(g.proto)
		resp.MemberAssignment = assignment
	}
	m.env.Out.Reply(to, resp)
}

// Sync handles a SyncGroup.
func (m *Machine) Sync(to coord.Ticket, in *SyncRequest) {
	g := m.groups[in.Group]
	if g == nil || g.state == Empty {
		m.replySync(to, nil, nil, kerr.UnknownMemberID)
		return
	}
	if err := g.validateSync(in); err != nil {
		m.replySync(to, nil, nil, err)
		return
	}
	mb := g.byID[in.Member]
	switch g.state {
	case PreparingRebalance:
		m.replySync(to, nil, nil, kerr.RebalanceInProgress)
	case CompletingRebalance:
		m.answerSync(mb, nil, kerr.RebalanceInProgress) // its client came again
		mb.sync = to
		m.synced(g, mb)
		if g.leader == mb.id {
			m.assign(g, in.Assignments, m.env.RecordLimit())
		}
	default:
		m.synced(g, mb)
		m.replySync(to, g, mb.assignment, nil)
	}
}

func (g *group) validateSync(in *SyncRequest) *kerr.Error {
	if err := g.validate(in.Member, in.Instance); err != nil {
		return err
	}
	switch {
	case in.Generation != g.generation:
		return kerr.IllegalGeneration
	case in.ProtoType != nil && *in.ProtoType != g.protoType,
		in.Proto != nil && *in.Proto != g.proto:
		return kerr.InconsistentGroupProtocol
	}
	return nil
}

// synced notes that a member has fetched its assignment.
func (m *Machine) synced(g *group, mb *member) {
	if mb.pending {
		mb.pending = false
		g.syncing--
	}
	m.timersOff(g)
}

// assign writes the leader's assignment and hands it out. One that is too large to be written
// fails for everyone, and the members join again.
func (m *Machine) assign(g *group, assignments map[string][]byte, limit int) {
	v := g.value(m.env.Now.Wall)
	for i := range v.Members {
		v.Members[i].Assignment = assignments[v.Members[i].ID]
	}
	if v.Size() > limit {
		for _, mb := range g.members {
			if m.answerSync(mb, nil, kerr.MessageTooLarge) {
				m.armSession(mb)
			}
		}
		m.prepareRebalance(g)
		return
	}
	m.writeGroup(g.id, v)
	for _, mb := range g.members {
		if m.answerSync(mb, g, nil) {
			m.armSession(mb)
		}
	}
}

// HeartbeatRequest is a Heartbeat request.
type HeartbeatRequest struct {
	Group, Member, Instance string
	Generation              int32
}

// Heartbeat keeps a member's session up and tells it of a rebalance.
func (m *Machine) Heartbeat(in *HeartbeatRequest) *kerr.Error {
	g := m.groups[in.Group]
	if g == nil {
		return kerr.UnknownMemberID
	}
	if err := g.validate(in.Member, in.Instance); err != nil {
		return err
	}
	if in.Generation != g.generation {
		return kerr.IllegalGeneration
	}
	mb := g.byID[in.Member]
	m.armSession(mb)
	if mb.heartbeatAt != 0 {
		mb.longestInterval = max(mb.longestInterval, mb.heardAt-mb.heartbeatAt)
	}
	mb.heartbeatAt = mb.heardAt
	if g.state == PreparingRebalance {
		return kerr.RebalanceInProgress
	}
	return nil
}

// Leaver is one member of a LeaveGroup.
type Leaver struct{ Member, Instance, Reason string }

// LeaveRequest is a LeaveGroup request. The answer is a []int16 with one code for each member, or a
// *kerr.Error for the request.
type LeaveRequest struct {
	Group   string
	Leavers []Leaver
}

// Leave handles a LeaveGroup.
func (m *Machine) Leave(to coord.Ticket, in *LeaveRequest) {
	codes := make([]int16, len(in.Leavers))
	g := m.groups[in.Group]
	left := false
	for i, l := range in.Leavers {
		err := kerr.UnknownMemberID
		if g != nil {
			err = m.leaveOne(g, l)
		}
		codes[i] = codeOf(err)
		left = left || err == nil
	}
	if left {
		switch g.state {
		case Stable, CompletingRebalance:
			m.prepareRebalance(g)
		case PreparingRebalance:
			m.maybeCompleteJoin(g)
		}
	}
	m.env.Out.Reply(to, codes)
}

// leaveOne takes out one member: by its id, or by its instance alone, as an operator does
// (KIP-345).
func (m *Machine) leaveOne(g *group, l Leaver) *kerr.Error {
	var mb *member
	switch {
	case l.Member == "":
		if mb = g.static[l.Instance]; mb == nil || l.Instance == "" {
			return kerr.UnknownMemberID
		}
	case g.joiners[l.Member] != nil:
		m.removeJoiner(g, l.Member)
		return nil
	default:
		if err := g.validate(l.Member, l.Instance); err != nil {
			return err
		}
		mb = g.byID[l.Member]
	}
	m.note(mb, shard.LeaveCause(l.Member, l.Reason), l.Reason)
	m.removeMember(g, mb)
	return nil
}
