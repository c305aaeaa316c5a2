package engine

import (
	"maps"
	"slices"
	"sync"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// quietAfter is how many ticks nothing happens in a group before it may go quiet.
const quietAfter = 10

// quiet is which groups get ticks, and which brokers are known to live. A group in which nothing
// happens gets neither ticks nor heartbeats: the liveness of whole brokers stands in for them.
//
//	active ── idle, all replicas have all, their brokers live ──► quiet
//	   ▲                                                            │
//	   └── election, change, a broker dies, comes back, restarts ───┘
//
// quiescence.go shows what a write does.
type quiet struct {
	mu     sync.Mutex
	active map[*replicated]struct{}
	up     map[kafkaproto.NodeID]bool
	full   map[kafkaproto.NodeID]bool // whose disk has no room for records
	table  LeaderTable

	sessions map[kafkaproto.NodeID]uint64
	stalled  map[kafkaproto.NodeID]bool // down because of their disks
}

// LeaderTable is what brokers have told each other of who leads (replica/liveness).
type LeaderTable interface {
	// LeaderOf is who has led a group last, and in which epoch; live is false when that broker has
	// resigned since, or died. Without known nobody was heard of. It is called under a group's lock.
	LeaderOf(kafkaproto.PartitionID) (node kafkaproto.NodeID, epoch kafkaproto.LeaderEpoch, live, known bool)
}

// SetLeaderTable gives the engine the table, before anything comes over the transport. Without one the
// life of a leader's broker stands for its leadership.
func (e *Engine) SetLeaderTable(t LeaderTable) {
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	e.quiet.table = t
}

func (e *Engine) leaderTable() LeaderTable {
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	return e.quiet.table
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

// activate gives the group ticks again. The caller holds the group's lock.
func (e *Engine) activate(r *replicated) {
	r.resting = false
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	if e.quiet.active == nil {
		e.quiet.active = make(map[*replicated]struct{})
	}
	e.quiet.active[r] = struct{}{}
}

// rouse gives a group that may have rested its ticks back. Its leader has heard nobody meanwhile: what the
// brokers have heard of each other counts in place of that, or the leader could be taken for cut off by the
// next tick, before any answer comes. The caller holds mu.
func (r *replicated) rouse() {
	r.e.activate(r)
	if !r.g.Role().Leading {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(r.nodes)) { // who lags is sent to at once, and a simulation repeats itself
		if id != r.self && r.e.lives(r.nodes[id]) {
			r.g.Heard(id)
		}
	}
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

// rest takes the group's ticks away. The caller holds the group's lock.
func (e *Engine) rest(r *replicated) {
	r.resting = true
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	delete(e.quiet.active, r)
}

// Active is how many groups get ticks.
func (e *Engine) Active() int {
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	return len(e.quiet.active)
}

// lives tells whether the broker is known to live.
func (e *Engine) lives(n kafkaproto.NodeID) bool {
	if n == e.self {
		return true
	}
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	return e.quiet.up[n]
}

// isDead tells whether the broker is known to be dead, which is more than not known to live.
func (e *Engine) isDead(n kafkaproto.NodeID) bool {
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	up, known := e.quiet.up[n]
	return known && !up
}

// BrokerUp tells that a broker lives.
func (e *Engine) BrokerUp(n kafkaproto.NodeID) { e.setUp(n, true) }

// BrokerDown tells that a broker is dead, or cannot be reached. What is to be done about it, and how
// fast, is said by Campaign and Wake.
func (e *Engine) BrokerDown(n kafkaproto.NodeID) {
	e.setUp(n, false)
	e.wakePairs(n)
}

// Wake gives a quiet group ticks again: a replica may lag, or the leader must find out whether it still
// has a majority.
func (e *Engine) Wake(id kafkaproto.PartitionID) {
	if r := e.group(id); r != nil {
		r.do(func(*group.Group) {})
	}
}

func (e *Engine) group(id kafkaproto.PartitionID) *replicated {
	p := e.ByID(id)
	if p == nil {
		return nil
	}
	return p.rep.Load()
}

func (e *Engine) setUp(n kafkaproto.NodeID, up bool) {
	e.quiet.mu.Lock()
	defer e.quiet.mu.Unlock()
	if e.quiet.up == nil {
		e.quiet.up = make(map[kafkaproto.NodeID]bool)
		e.quiet.sessions = make(map[kafkaproto.NodeID]uint64)
	}
	if up {
		e.quiet.sessions[n]++
		delete(e.quiet.stalled, n)
	}
	e.quiet.up[n] = up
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

// mayRest tells whether the group needs no ticks. The caller holds mu.
func (r *replicated) mayRest() bool {
	if r.idle < quietAfter || r.g.Blocked() != nil || r.g.HasWork() || r.g.OwesCommit() || len(r.asked) > 0 {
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
	if !role.Ready || !r.reported || r.yields() || r.g.Transferring() { // only ticks end a failed transfer
		return false
	}
	all := true
	r.g.Progress(func(id uint64, p group.Progress) {
		if node := r.nodes[id]; !p.Replicating && id != r.self || p.Match != p.LastIndexHere ||
			p.Commit != p.LastIndexHere || !r.e.lives(node) {
			all = false
		}
		if r.awaitsConfirmation(id, p.Commit) {
			all = false
		}
	})
	return all
}

// hearVote ends the lease of a leader whose broker is dead, or that has resigned, before a vote is asked for: a group without
// ticks would refuse every candidate for good.
//
// Who stands and lacks something cannot win. The replica that has it may have stood before, when the other did not know yet
// that the leader is dead, and was not answered: it stands anew, and is spared its election timeout.
func (r *replicated) hearVote(m *transport.Message) {
	if m.Raft.Type != pb.MsgPreVote && m.Raft.Type != pb.MsgVote {
		return
	}
	lead := r.lead.Load()
	switch {
	case lead.Leading:
	case lead.Leader != noNode && r.e.isOver(r.p.id, lead.Leader, lead.Epoch):
		_ = r.g.ForgetLeader()
	case r.g.KnowsLeader(): // perhaps from an earlier message of this round
	case lead.Leader == noNode && m.Raft.Type == pb.MsgPreVote && !r.g.Standing() && !r.g.Electing() && r.g.Ahead(&m.Raft):
		if r.election.prompts.allow(r.g.Role().Term) {
			_ = r.g.Campaign() // refused when this replica is no voter
		}
	}
}
