package group

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/raftproto"
)

// exclusion lets one of two voters commit without the other until it has demoted the other to a learner.
// docs/contributing/decisions.md has the safety argument.
type exclusion struct {
	// peer is the voter that Raft treats as a learner although the log does not say so yet, or 0.
	peer uint64
	// essentialFrom is an index since which this replica has been in every quorum of every applied configuration.
	// It is meaningful only while that is true of the current configuration.
	essentialFrom uint64
	// confWrites counts the configuration changes and snapshots that Raft has handed to storage.
	confWrites uint64
}

// essential reports whether every quorum of a configuration contains a replica.
func essential(conf journal.ConfState, id uint64) bool {
	return len(conf.Voters) <= 2 && slices.Contains(conf.Voters, id) ||
		len(conf.VotersOutgoing) <= 2 && slices.Contains(conf.VotersOutgoing, id)
}

// Peer returns the other voter if this replica is one of exactly two, and otherwise 0.
func (g *Group) Peer() uint64 {
	at := slices.Index(g.conf.Voters, g.self)
	if at < 0 || len(g.conf.Voters) != 2 || len(g.conf.VotersOutgoing) > 0 {
		return 0
	}
	return g.conf.Voters[1-at]
}

// ConfIndex returns the index of the entry or snapshot that produced Conf.
func (g *Group) ConfIndex() uint64 { return g.confIndex }

// ConfWrites returns a counter that advances before this replica acknowledges a configuration change or snapshot.
func (g *Group) ConfWrites() uint64 { return g.exclusion.confWrites }

// Excluded returns the voter that ExcludePeer has excluded and that is not demoted yet, or 0.
func (g *Group) Excluded() uint64 { return g.exclusion.peer }

// CanExcludePeer reports whether this replica is one of two voters, and no entry after the barrier index can have
// committed without it. Call it between Flush and the next input; at other times it may return false.
func (g *Group) CanExcludePeer(barrier uint64) bool {
	if g.Peer() == 0 || g.exclusion.essentialFrom > barrier || g.tail < barrier || len(g.blocked) > 0 || g.rn.HasReady() {
		return false
	}
	// The peer may already have applied a change that is only written here.
	for _, e := range g.log.RaftStorage().ConfEntries(g.confIndex) {
		cc, err := parseConfChange(e)
		if e.Type != raftdata.EntryConfChangeV2 || err != nil || len(cc.Changes) != 1 ||
			cc.Transition != raftdata.ConfChangeTransitionAuto {
			return false
		}
		if c := cc.Changes[0]; c.Type == raftdata.ConfChangeAddNode || c.Type != raftdata.ConfChangeUpdateNode && c.NodeID == g.self {
			return false
		}
	}
	return true
}

// ExcludePeer makes this replica a quorum on its own, in memory, and reports whether CanExcludePeer allowed it. The
// caller must hold the controller's grant, and must then campaign and propose the peer's demotion. The group ignores
// other replicas until it has applied that change.
func (g *Group) ExcludePeer(barrier uint64) bool {
	if !g.CanExcludePeer(barrier) {
		return false
	}
	g.exclusion.peer = g.Peer()
	g.setPeerRole(raftdata.ConfChangeAddLearnerNode)
	return true
}

func (g *Group) setPeerRole(role raftdata.ConfChangeType) {
	if peer := g.exclusion.peer; peer != 0 {
		g.rn.ApplyConfChange(&pb.ConfChange{Type: new(pb.ConfChangeType(role)), NodeId: &peer})
	}
}

// changeConf applies a committed change to the configuration that the log defines, so that an exclusion is never stored.
func (g *Group) changeConf(cc raftdata.ConfChangeV2, index uint64) {
	if !essential(g.conf, g.self) {
		g.exclusion.essentialFrom = index
	}
	g.setPeerRole(raftdata.ConfChangeAddNode)
	g.conf, g.confIndex = raftproto.ToConfState(g.rn.ApplyConfChange(fromConfChange(cc))), index
	if g.Peer() != g.exclusion.peer {
		g.exclusion.peer = 0
	}
	g.setPeerRole(raftdata.ConfChangeAddLearnerNode)
}

// observe counts the configuration changes in a storage message.
func (x *exclusion) observe(m *pb.Message) {
	if m.Snapshot != nil || slices.ContainsFunc(m.Entries, func(e *pb.Entry) bool { return e.GetType() != pb.EntryNormal }) {
		x.confWrites++
	}
}
