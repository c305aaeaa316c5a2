package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// LeaderTable is what brokers have told each other of who leads (replica/liveness).
type LeaderTable interface {
	// LeaderOf is who has led a group last, and in which epoch; live is false when that broker has
	// resigned since, or died. Without known nobody was heard of. It is called under a group's lock.
	LeaderOf(kafkaproto.PartitionID) (node kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch, live, known bool)
	// Gone reports whether a broker is down, and not merely behind a failed link. It is called under a group's lock.
	Gone(kafkaproto.NodeID) bool
}

// SetLeaderTable gives the engine the table, before anything comes over the transport. Without one the
// life of a leader's broker stands for its leadership.
func (e *Engine) SetLeaderTable(t LeaderTable) {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	e.brokers.table = t
}

func (e *Engine) leaderTable() LeaderTable {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	return e.brokers.table
}

// leadsStill tells whether a leader is known to lead: its broker lives and has said so, of this epoch.
func (e *Engine) leadsStill(id kafkaproto.PartitionID, n kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch) bool {
	t := e.leaderTable()
	if t == nil {
		return e.lives(n)
	}
	node, term, live, known := t.LeaderOf(id)
	return known && live && node == n && term == epoch
}

// isOver tells whether a leadership is known to be over, which is more than not known to last: one that
// has only just begun was not told yet.
func (e *Engine) isOver(id kafkaproto.PartitionID, n kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch) bool {
	if e.isDead(n) {
		return true
	}
	t := e.leaderTable()
	if t == nil {
		return false
	}
	node, term, live, known := t.LeaderOf(id)
	return known && term == epoch && node == n && !live
}

// vouchEvery is how many ticks lie between two looks for replicas that are late: half of the time after
// which raft wants to have heard of a majority.
const vouchEvery = 5

// vouch has a leader count replicas as heard of that have not answered lately, where their brokers live. A
// machine with too much to do answers late; a leader that steps down for it helps nobody, as those who
// would follow it are as late. Who has taken over meanwhile makes it step down by a later term. The caller
// holds mu.
func (r *replicated) vouch() {
	role := r.g.Role()
	if !role.Leading || r.ticks%vouchEvery != 0 {
		return
	}
	var late []uint64
	r.g.Progress(func(id uint64, p group.Progress) {
		if node, known := r.nodes[id]; known && !p.Active && r.e.lives(node) {
			late = append(late, id)
		}
	})
	if len(late) == 0 || r.e.isReplaced(r.p.id, kafkaproto.LeaderEpoch(role.Term)) {
		return
	}
	for _, id := range late {
		r.g.Heard(id)
	}
}

// isReplaced tells whether a later leader than that of an epoch is known.
func (e *Engine) isReplaced(id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) bool {
	t := e.leaderTable()
	if t == nil {
		return false
	}
	_, term, _, known := t.LeaderOf(id)
	return known && term > epoch
}

// Voters gives the brokers of a group's voters, the preferred leader first; nil when this broker holds
// no voter of it (liveness.Replicas).
func (e *Engine) Voters(id kafkaproto.PartitionID) (voters []kafkaproto.NodeID, urgent bool) {
	r := e.group(id)
	if r == nil {
		return nil, false
	}
	return *r.voters.Load(), r.p.log.Config().Internal
}

// Lags tells whether a replica on the broker may lack something of a group that this one leads
// (liveness.Replicas). One that was started anew lacks at least the leader's name.
func (e *Engine) Lags(id kafkaproto.PartitionID, node kafkaproto.NodeID) bool {
	if r := e.group(id); r != nil && r.managed {
		return true // a learner never campaigns, so only the leader can reach it
	}
	voters, _ := e.Voters(id)
	return slices.Contains(voters, node)
}

// Campaign has this broker's replica stand for election now: the broker of the leader in that epoch is dead,
// or it has resigned. Without the leader being forgotten first the others would still hold to its lease.
// In a later epoch another replica stands already, whom this one would put aside.
func (e *Engine) Campaign(id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) {
	r := e.group(id)
	if r == nil {
		return
	}
	r.do(func(g *group.Group) {
		if g.Term() > uint64(epoch) {
			return
		}
		if lead := r.lead.Load(); !lead.Leading && (lead.Leader == noNode || e.isOver(id, lead.Leader, lead.Epoch)) {
			_ = g.ForgetLeader()
			_ = g.Campaign() // refused when this replica is no voter
		}
	})
}

// hearVote ends the lease of a leader whose broker is dead, or that has resigned, before a vote is asked for: a group without
// ticks would refuse every candidate for good.
//
// Who stands and lacks something cannot win. The replica that has it may have stood before, when the other did not know yet
// that the leader is dead, and was not answered: it stands anew, and is spared its election timeout.
func (r *replicated) hearVote(m *transport.Message) {
	if m.Raft.Type != raftdata.MsgPreVote && m.Raft.Type != raftdata.MsgVote {
		return
	}
	lead := r.lead.Load()
	switch {
	case lead.Leading:
	case lead.Leader != noNode && r.e.isOver(r.p.id, lead.Leader, lead.Epoch):
		_ = r.g.ForgetLeader()
	case r.g.KnowsLeader(): // perhaps from an earlier message of this round
	case lead.Leader == noNode && m.Raft.Type == raftdata.MsgPreVote && !r.g.Standing() && !r.g.Electing() && r.g.Ahead(&m.Raft):
		if r.election.prompts.allow(r.g.Role().Term) {
			_ = r.g.Campaign() // refused when this replica is no voter
		}
	}
}
