package engine

import (
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
)

// A partition with two replicas survives the loss of one, with the controller as the tie-breaker:
//
//	voters A, B ── B fails ──► A claims ──► A excludes B, ──► B catches up ──► the leader commits a barrier
//	eligible A, B              eligible A   and demotes it    and is promoted   on both; eligible A, B
//
// docs/contributing/decisions.md has the safety argument.

// Failover is the controller's state of a partition with two replicas. It is zero for other partitions.
type Failover struct {
	// Version is the partition's version in the metadata.
	Version int64
	// Enabled is true if the topic's settings allow one replica to continue alone.
	Enabled bool
	// Eligible lists the replicas that may claim the partition.
	Eligible []uint64
	// Barrier is the index of an entry that the eligible replicas hold, and that no earlier configuration can commit past.
	Barrier uint64
}

// EligibleChange asks the controller to replace Failover.Eligible if the partition is still at Version.
type EligibleChange struct {
	Partition kafkaproto.PartitionID
	Version   int64
	Eligible  []uint64
	Barrier   uint64
	// Done must be called once, with true only if this request is known to have committed.
	Done func(committed bool)
}

const (
	// leaderlessTicks is how long a replica waits for an election while its peer's broker is alive.
	// An election takes two round trips, so it need not follow the distance.
	leaderlessTicks = 30
	// stalledTicks is how long a leader waits for a follower that is alive but acknowledges nothing.
	// An acknowledgement takes one round trip, so it need not follow the distance.
	stalledTicks = 50
	// eligibleRetryTicks is the pause after a request to the controller has failed.
	eligibleRetryTicks = 2
)

// failover is the state of two-replica failover in one replica. The group's lock guards all but the atomic fields.
type failover struct {
	Failover
	// ready is true if this replica expects to continue when its peer fails.
	ready atomic.Bool
	// sole is true while this replica is the only eligible one.
	sole atomic.Bool

	pending bool // a request is with the controller
	retryAt int  // tick
	grant   *grant
	barrier barrier

	peerMatch  uint64
	progressAt int // the last tick at which the peer was not holding up the group
}

// grant is a committed claim. It is never stored, so a restarted replica must claim again.
type grant struct {
	barrier    uint64
	confWrites uint64 // when the claim was sent
}

// barrier is a configuration change without effect, which the leader proposed after it saw a partition version.
type barrier struct {
	version     int64
	term, index uint64
}

// update stores new metadata and reports whether the group must wake up.
func (f *failover) update(next Failover, self uint64) bool {
	changed := next.Version != f.Version || next.Enabled != f.Enabled
	f.Failover = next
	f.sole.Store(slices.Equal(next.Eligible, []uint64{self}))
	if !next.Enabled {
		f.ready.Store(false)
	}
	return changed
}

// SetFailover applies changed metadata or settings to an open partition.
func (p *Partition) SetFailover(f Failover) {
	r := p.rep.Load()
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failover.update(f, r.self) {
		r.do(func(*group.Group) {})
	}
}

// stepFailover advances the protocol. The caller holds mu and has given the group no input since the last flush.
func (r *replicated) stepFailover(after *after) {
	f := &r.failover
	if f.pending { // also if a reassignment has removed the peer meanwhile
		r.quiescence.prolong()
	}
	if f.Version == 0 && r.g.Excluded() == 0 {
		return
	}
	peer := r.g.Peer()
	ready := f.Enabled && slices.Contains(f.Eligible, r.self) && r.g.CanExcludePeer(f.Barrier)
	f.ready.Store(ready)
	failed := r.peerFailed(peer)
	if g := f.grant; g != nil {
		// A configuration change since the claim may be a barrier that makes the peer eligible again.
		if ready && failed && g.confWrites == r.g.ConfWrites() && r.g.ExcludePeer(g.barrier) {
			r.setVoters()
		}
		f.grant = nil
	}
	switch {
	case r.g.Excluded() != 0 || slices.Equal(r.g.Conf().Voters, []uint64{r.self}):
		r.leadAlone()
	case peer == 0:
	case f.pending || r.ticks < f.retryAt:
		r.quiescence.prolong()
	case failed && ready && !r.e.isStopping(r.e.self):
		r.requestEligible([]uint64{r.self}, f.Barrier, &grant{f.Barrier, r.g.ConfWrites()}, after)
	case !failed && r.g.Role().Ready && !r.bothEligible():
		r.restoreEligible(peer, after)
	}
}

// peerFailed reports whether the other voter prevents commits, or is about to.
func (r *replicated) peerFailed(peer uint64) bool {
	f, role := &r.failover, r.g.Role()
	node, known := r.nodes[peer]
	waiting, limit := role.Leader == 0 && !r.g.Electing(), leaderlessTicks
	if role.Leading {
		p := r.progressOf(peer)
		waiting, limit = p.Match < p.LastIndexHere && p.Match == f.peerMatch, stalledTicks
		f.peerMatch = p.Match
	}
	if peer == 0 || !waiting {
		f.progressAt = r.ticks
	}
	if !known || r.e.isDead(node) || r.ticks-f.progressAt > limit {
		return true
	}
	return role.Leading && (r.followers.get(peer).unfit || r.e.isStopping(node) || !r.hasRoom(node) && !r.e.Full())
}

func (r *replicated) progressOf(replica uint64) (found group.Progress) {
	r.g.Progress(func(id uint64, p group.Progress) {
		if id == replica {
			found = p
		}
	})
	return found
}

// leadAlone elects a replica that needs no other vote, and records an exclusion in the log.
func (r *replicated) leadAlone() {
	role, peer := r.g.Role(), r.g.Excluded()
	switch {
	case len(r.g.Conf().VotersOutgoing) > 0:
	case !role.Leading && !r.g.Standing():
		_ = r.g.Campaign() // repeated at the next tick
	case role.Ready && peer != 0:
		r.change(raftdata.ConfChangeSingle{Type: raftdata.ConfChangeAddLearnerNode, NodeID: peer})
	}
	if peer != 0 {
		r.quiescence.prolong()
	}
}

// bothEligible reports whether the controller would let either voter of the current configuration continue alone.
func (r *replicated) bothEligible() bool {
	f := &r.failover
	return slices.Contains(f.Eligible, r.self) && slices.Contains(f.Eligible, r.g.Peer()) && r.g.ConfIndex() <= f.Barrier
}

// restoreEligible commits a barrier on both voters and then reports them to the controller.
func (r *replicated) restoreEligible(peer uint64, after *after) {
	f, term := &r.failover, r.g.Role().Term
	r.quiescence.prolong()
	switch b := f.barrier; {
	case r.changeAt > r.g.Commit() || len(r.p.log.RaftStorage().ConfEntries(r.g.ConfIndex())) > 0:
	case b.version != f.Version || b.term != term || b.index != r.g.ConfIndex():
		r.change(raftdata.ConfChangeSingle{Type: raftdata.ConfChangeUpdateNode, NodeID: r.self})
		if r.changeAt > r.g.Tail() {
			f.barrier = barrier{f.Version, term, r.changeAt}
		}
	default:
		r.requestEligible([]uint64{r.self, peer}, b.index, nil, after)
	}
}

// requestEligible sends a request to the controller. If it commits, the replica receives onCommit.
func (r *replicated) requestEligible(replicas []uint64, barrier uint64, onCommit *grant, after *after) {
	f := &r.failover
	if r.e.onEligible == nil {
		return
	}
	f.pending = true
	r.quiescence.prolong()
	change := EligibleChange{Partition: r.p.id, Version: f.Version, Eligible: replicas, Barrier: barrier}
	change.Done = func(committed bool) {
		r.do(func(*group.Group) {
			f.pending, f.retryAt = false, r.ticks+eligibleRetryTicks
			if committed {
				f.grant = onCommit
				r.do(func(*group.Group) {}) // another round uses the grant without waiting for a tick
			}
		})
	}
	after.add(func() { r.e.onEligible(change) })
}

// mayChangeVoters reports whether a two-replica partition should change its voters now. Failover is impossible during such
// a change, so it does not begin while a replica that it needs is failing.
func (r *replicated) mayChangeVoters(promote []uint64) bool {
	if r.failover.Version == 0 {
		return true
	}
	if r.g.Peer() != 0 && r.e.isStopping(r.e.self) && r.wants(r.self) { // A new peer would not be eligible in time.
		return false
	}
	return !slices.ContainsFunc(slices.Concat(promote, []uint64{r.g.Peer()}), func(id uint64) bool {
		node, known := r.nodes[id]
		return known && (r.e.isDead(node) || r.e.isStopping(node) || r.followers.get(id).unfit ||
			r.failover.Enabled && !r.hasRoom(node) && !r.e.Full() || r.progressOf(id).Match < r.g.ConfIndex())
	})
}

// SetStopping names the brokers that are in controlled shutdown. Leaders of two-replica partitions demote their replicas
// before those brokers exit.
func (e *Engine) SetStopping(nodes []kafkaproto.NodeID) {
	nodes = slices.Clone(nodes)
	old := e.stopping.Swap(&nodes)
	for _, n := range nodes {
		if old == nil || !slices.Contains(*old, n) {
			e.wakePairs(n)
		}
	}
}

func (e *Engine) isStopping(n kafkaproto.NodeID) bool {
	nodes := e.stopping.Load()
	return nodes != nil && slices.Contains(*nodes, n)
}

// wakePairs wakes the two-replica partitions that could continue without a broker.
func (e *Engine) wakePairs(without kafkaproto.NodeID) {
	for _, p := range e.All() {
		if r := p.rep.Load(); r != nil && r.failover.ready.Load() && slices.Contains(*r.voters.Load(), without) {
			r.do(func(*group.Group) {})
		}
	}
}

// awaitsDemotion reports whether this broker is stopping and the partition's leader has yet to claim the partition.
func (r *replicated) awaitsDemotion() bool {
	lead := r.lead.Load()
	return r.failover.ready.Load() && r.e.isStopping(r.e.self) && !lead.Leading &&
		slices.ContainsFunc(*r.voters.Load(), func(n kafkaproto.NodeID) bool { return r.e.lives(n) && !r.e.isStopping(n) })
}
