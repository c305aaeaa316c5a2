package classic

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Versions of JoinGroup from which on it behaves differently.
const (
	JoinKnownID = 4 // a dynamic member must come with an id it was given (KIP-394)
	joinSkip    = 9 // the leader is told to skip the assignment (KIP-814)
)

// JoinRequest is a JoinGroup request that has passed the checks that need no group.
type JoinRequest struct {
	Client   shard.Client
	Version  int16
	Group    string
	Member   string // "" for a newcomer
	Instance string // "" for a dynamic member
	NewID    string // the id to give to a newcomer
	Session  int32  // milliseconds
	Timeout  int32  // of a rebalance, milliseconds
	ProtType string
	Offers   []Offer
	Reason   string // KIP-800
}

// joinFailed answers a JoinGroup with an error.
func (m *Machine) joinFailed(to coord.Ticket, member string, code *kerr.Error) {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.ErrorCode, resp.MemberID = code.Code, member
	m.env.Out.Reply(to, resp)
}

// Join handles a JoinGroup.
func (m *Machine) Join(to coord.Ticket, in *JoinRequest) {
	g := m.groups[in.Group]
	if g == nil {
		switch {
		case in.Member != "":
			m.joinFailed(to, in.Member, kerr.UnknownMemberID)
			return
		case in.ProtType == "" || len(in.Offers) == 0:
			m.joinFailed(to, "", kerr.InconsistentGroupProtocol)
			return
		}
		if m.env.Find(in.Group) == nil { // otherwise its offsets already record that it exists
			m.writeGroup(in.Group, &GroupValue{Since: m.env.Now.Wall})
		}
		g = m.getOrMake(in.Group)
	}
	if !m.accepts(g, in.Member) {
		m.turnAway(g, in.Member)
		m.joinFailed(to, "", kerr.GroupMaxSizeReached)
		return
	}
	if !g.supports(in.ProtType, in.Offers) {
		m.joinFailed(to, in.Member, kerr.InconsistentGroupProtocol)
		return
	}
	switch {
	case in.Member == "" && in.Instance != "":
		m.joinStatic(g, to, in)
	case in.Member == "" && in.Version >= JoinKnownID:
		m.giveID(g, to, in)
	case in.Member == "":
		m.joinNew(g, to, in, in.NewID)
	case g.joiners[in.Member] != nil && in.Instance == "":
		m.joinNew(g, to, in, in.Member)
	default:
		m.rejoin(g, to, in)
	}
}

// accepts reports whether group.max.size leaves room. While members rejoin those that are there
// count, so that the last ones are kept out when the limit was lowered.
func (m *Machine) accepts(g *group, id string) bool {
	mb := g.byID[id]
	switch g.state {
	case Empty:
		return true
	case PreparingRebalance:
		return mb != nil && mb.join != 0 || g.awaiting < m.cfg.MaxSize
	default:
		return mb != nil || len(g.members) < m.cfg.MaxSize
	}
}

// turnAway takes out who found no room.
func (m *Machine) turnAway(g *group, id string) {
	if mb := g.byID[id]; mb != nil {
		m.removeMember(g, mb)
	}
	m.removeJoiner(g, id)
	m.maybeCompleteJoin(g)
}

// giveID answers a newcomer with an id to come again with, and expects it within a session.
func (m *Machine) giveID(g *group, to coord.Ticket, in *JoinRequest) {
	if len(g.joiners) >= m.cfg.MaxPendingPerGroup {
		m.removeJoiner(g, g.oldestJoiner())
	}
	m.seq++
	j := &joiner{group: g, id: in.NewID, seq: m.seq, client: in.Client, issuedAt: m.env.Now.Steady, timeoutMs: int64(in.Session)}
	j.session.Fire = func(*shard.Env) {
		m.removeJoiner(j.group, j.id)
		m.maybeFinishWaiting(j.group)
	}
	if g.joiners == nil {
		g.joiners = make(map[string]*joiner)
	}
	g.joiners[j.id] = j
	m.env.Timers.Set(&j.session, m.env.Now.Steady+int64(in.Session))
	m.joinFailed(to, j.id, kerr.MemberIDRequired)
}

func (g *group) oldestJoiner() string {
	var oldest *joiner
	for _, j := range g.joiners {
		if oldest == nil || j.seq < oldest.seq {
			oldest = j
		}
	}
	return oldest.id
}

func (m *Machine) removeJoiner(g *group, id string) {
	if j := g.joiners[id]; j != nil {
		m.env.Timers.Cancel(&j.session)
		if delete(g.joiners, id); len(g.joiners) == 0 {
			g.joiners = nil
		}
	}
}

// joinNew adds a member and begins a rebalance.
func (m *Machine) joinNew(g *group, to coord.Ticket, in *JoinRequest, id string) {
	m.removeJoiner(g, id)
	mb := m.newMember(id, in.Instance)
	mb.clientID, mb.host = in.Client.ID, in.Client.Host
	mb.rebalanceTimeout, mb.sessionTimeout = in.Timeout, in.Session
	mb.protocols = in.Offers
	mb.isNew = true
	if len(g.members) == 0 {
		g.protoType = in.ProtType
	}
	if g.state == PreparingRebalance && g.initial {
		g.joined = true
	}
	g.add(mb)
	m.park(g, mb, to, in.Version)
	// The member has no id to send heartbeats with, and a client that gave up and came again
	// leaves it behind: its join runs out.
	m.env.Timers.Set(&mb.session, m.env.Now.Steady+int64(m.cfg.NewMemberJoinMs))
	m.note(mb, shard.Joined, in.Reason)
	m.rebalance(g)
}

// park keeps a JoinGroup until the join phase ends. A request of the same member that is parked
// already has lost its client, which came again.
func (m *Machine) park(g *group, mb *member, to coord.Ticket, version int16) {
	if mb.join != 0 {
		m.joinFailed(mb.join, mb.id, kerr.RebalanceInProgress)
		g.awaiting--
	}
	mb.join, mb.version = to, version
	g.awaiting++
}

// answerJoin ends a parked JoinGroup.
func (m *Machine) answerJoin(g *group, mb *member, resp *kmsg.JoinGroupResponse) {
	if mb.join == 0 {
		return
	}
	m.env.Out.Reply(mb.join, resp)
	mb.join = 0
	mb.heartbeatAt = 0 // The wait for a rebalance is no heartbeat interval.
	g.awaiting--
}

// joinStatic lets a static member in: a new one, or a known one under a new id, which fences the
// old (KIP-345).
func (m *Machine) joinStatic(g *group, to coord.Ticket, in *JoinRequest) {
	mb := g.static[in.Instance]
	if mb == nil {
		m.joinNew(g, to, in, in.NewID)
		return
	}
	oldLeader := g.leader
	m.fence(g, mb)
	g.rename(mb, in.NewID)
	mb.isNew = false
	m.armSession(mb)
	m.update(g, mb, to, in)
	switch g.state {
	case Stable:
		if g.vote() == g.proto && g.value(0).Size() <= m.env.RecordLimit() {
			m.keepAssignment(g, mb, oldLeader)
			return
		}
		m.note(mb, shard.Rejoined, in.Reason)
		m.rebalance(g)
	case CompletingRebalance:
		// The leader may have the old id in hand for its assignment: begin anew.
		m.note(mb, shard.Rejoined, in.Reason)
		m.prepareRebalance(g)
	default:
		m.maybeCompleteJoin(g)
	}
}

// fence ends what is parked under an id that is about to be replaced.
func (m *Machine) fence(g *group, mb *member) {
	if mb.join != 0 {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.ErrorCode, resp.MemberID = kerr.FencedInstanceID.Code, mb.id
		m.answerJoin(g, mb, resp)
	}
	m.answerSync(mb, nil, kerr.FencedInstanceID)
	if mb.pending {
		mb.pending = false
		g.syncing--
	}
}

// keepAssignment answers a static member that came back to a Stable group: the generation goes on,
// and the new id is written. From v9 on the leader learns that it leads and need not assign; an
// older one is shown the old leader, so that it does not assign.
func (m *Machine) keepAssignment(g *group, mb *member, oldLeader string) {
	m.writeGroup(g.id, g.value(m.env.Now.Wall))
	resp := m.joined(g, mb)
	if mb.version >= joinSkip {
		resp.SkipAssignment = g.leader == mb.id
	} else {
		resp.LeaderID, resp.Members = oldLeader, nil
	}
	m.answerJoin(g, mb, resp)
}

// update takes over what a member says of itself in a new JoinGroup.
func (m *Machine) update(g *group, mb *member, to coord.Ticket, in *JoinRequest) {
	mb.protocols = in.Offers
	mb.rebalanceTimeout, mb.sessionTimeout = in.Timeout, in.Session
	m.park(g, mb, to, in.Version)
}

// rejoin handles a JoinGroup with a member id.
func (m *Machine) rejoin(g *group, to coord.Ticket, in *JoinRequest) {
	if err := g.validate(in.Member, in.Instance); err != nil {
		m.joinFailed(to, in.Member, err)
		return
	}
	mb := g.byID[in.Member]
	same := mb.matches(in.Offers)
	switch g.state {
	case PreparingRebalance:
		m.update(g, mb, to, in)
		m.maybeCompleteJoin(g)
	case CompletingRebalance:
		if same { // it did not get the answer of this generation
			m.env.Out.Reply(to, m.joined(g, mb))
			return
		}
		m.update(g, mb, to, in)
		m.note(mb, shard.Rejoined, in.Reason)
		m.rebalance(g)
	case Stable:
		if same && g.leader != mb.id {
			m.env.Out.Reply(to, m.joined(g, mb))
			return
		}
		// The leader asks for a rebalance by joining again: topics have changed.
		m.update(g, mb, to, in)
		m.note(mb, shard.Rejoined, in.Reason)
		m.rebalance(g)
	default:
		m.joinFailed(to, in.Member, kerr.UnknownMemberID)
	}
}

// validate checks a member id, and the instance it says it is.
func (g *group) validate(id, instance string) *kerr.Error {
	if instance != "" {
		mb := g.static[instance]
		if mb == nil {
			return kerr.UnknownMemberID
		}
		if mb.id != id {
			return kerr.FencedInstanceID
		}
	}
	if g.byID[id] == nil {
		return kerr.UnknownMemberID
	}
	return nil
}

// joined is the answer to a member of the present generation; the leader gets everyone's metadata.
func (m *Machine) joined(g *group, mb *member) *kmsg.JoinGroupResponse {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Generation, resp.LeaderID, resp.MemberID = g.generation, g.leader, mb.id
	resp.ProtocolType, resp.Protocol = wire.Nullable(g.protoType), wire.Nullable(g.proto)
	if g.leader != mb.id {
		return resp
	}
	resp.Members = make([]kmsg.JoinGroupResponseMember, len(g.members))
	for i, other := range g.members {
		rm := &resp.Members[i]
		rm.MemberID, rm.InstanceID = other.id, wire.Nullable(other.instance)
		rm.ProtocolMetadata = other.metadata(g.proto)
	}
	return resp
}

// CloneOffers copies what a request offers, without what it repeats.
func CloneOffers(ps []kmsg.JoinGroupRequestProtocol) []Offer {
	out := make([]Offer, 0, len(ps))
	for i := range ps {
		if slices.ContainsFunc(out, func(p Offer) bool { return p.Name == ps[i].Name }) {
			continue
		}
		out = append(out, Offer{Name: ps[i].Name, Metadata: slices.Clone(ps[i].Metadata)})
	}
	return out
}
