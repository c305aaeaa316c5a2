package engine

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

func (r *replicated) setLeadership(lead Leadership, after *after) {
	r.leadMu.Lock()
	defer r.leadMu.Unlock()
	r.resigned.Store(false)
	if was := r.lead.Swap(&lead); was.Leading && !lead.Leading && (r.e.disk.stalled.Load() || r.e.disk.hung.Load()) {
		after.add(r.e.stranded)
	}
	if r.e.onLeadership != nil {
		r.p.news.note(lead)
		after.add(func() { r.e.tellNews(r.p) })
	}
}

// setVoters publishes whom raft counts. The caller holds mu, or is the only user.
func (r *replicated) setVoters() {
	conf := r.g.Conf()
	ids := slices.Concat(conf.Voters, conf.VotersOutgoing)
	voters := []kafkaproto.NodeID{}
	if slices.Contains(ids, r.self) {
		for _, m := range r.target { // in the order of preference
			if slices.Contains(ids, m.ID) {
				voters = append(voters, m.Node)
			}
		}
		for _, id := range ids {
			if node, ok := r.nodes[id]; ok && !slices.Contains(voters, node) {
				voters = append(voters, node)
			}
		}
	}
	r.voters.Store(&voters)
	r.setLeftSlowDisk(r.leftSlowDisk.Load())
	var peers []Replica
	for _, id := range ids {
		if node, ok := r.nodes[id]; ok && id != r.self {
			peers = append(peers, Replica{ID: id, Node: node})
		}
	}
	r.peers.Store(&peers)
	r.seats.Store(int32(max(len(voters), len(conf.Voters), len(conf.VotersOutgoing))))
	r.quorum.Store(int32(max(len(conf.Voters), len(conf.VotersOutgoing))/2 + 1))
	if r.g.Excluded() != 0 {
		r.quorum.Store(1)
	}
}

// logEnd is the leader's last index at a tick. A follower that reaches the index lags by no more than the time since.
type logEnd struct {
	index uint64
	tick  int
}

// lookAtLag notes which replicas have everything that there was a tick ago, and tells when the set of
// those in sync has changed. The caller holds mu and leads.
func (r *replicated) lookAtLag(after *after) {
	var last, committed uint64
	in := make(map[kafkaproto.NodeID]bool, len(r.nodes))
	r.g.Progress(func(id uint64, p group.Progress) {
		last, committed = p.LastIndexHere, p.Commit
		node, known := r.nodes[id]
		f := r.followers.edit(id)
		if id == r.self || !f.unfit && p.Match >= r.lastAt && r.lastAt > 0 { // what an unfit one once had does not count
			f.setCaughtAt(r.ticks)
		}
		// Under steady load, a follower whose syncs take longer than a tick never passes the test above.
		if goal := f.goal; !f.unfit && p.Match >= goal.index {
			if goal.index > 0 {
				f.setCaughtAt(max(f.caughtAt, goal.tick))
			}
			f.goal = logEnd{index: last, tick: r.ticks}
		}
		if known && r.isLate(id, &p) {
			r.e.rejoining.noteLate(node, r.ticks-f.goal.tick)
		}
		if id == r.self || p.Active {
			f.heardAt = r.ticks
		}
		if known && r.isInSync(id, &p) {
			in[node] = true
		}
	})
	r.note()
	r.lastAt = last
	r.commits.add(commitPoint{index: committed, end: r.g.HighWatermark()})
	r.setInSync(in, after)
}

func (r *replicated) isInSync(id uint64, p *group.Progress) bool {
	f := r.followers.get(id)
	return f.caught && !p.Learner && !f.unfit && r.ticks-f.caughtAt <= r.e.lagTicks
}

// admitVoters adds promoted replicas to the ISR without waiting for the next tick. The quorum has risen, so acks=all
// would be rejected meanwhile, and some clients then pause for seconds. The caller holds mu and is a ready leader.
func (r *replicated) admitVoters(after *after) {
	in, was := make(map[kafkaproto.NodeID]bool, len(r.nodes)), r.lead.Load().InSync
	r.g.Progress(func(id uint64, p group.Progress) {
		if node, known := r.nodes[id]; known && (slices.Contains(was, node) || r.isInSync(id, &p)) {
			in[node] = true
		}
	})
	r.setInSync(in, after)
}

// setInSync publishes the voters among some brokers as the ISR. The caller holds mu.
func (r *replicated) setInSync(in map[kafkaproto.NodeID]bool, after *after) {
	var inSync []kafkaproto.NodeID
	for _, n := range *r.voters.Load() {
		if in[n] {
			inSync = append(inSync, n)
		}
	}
	if lead := *r.lead.Load(); lead.Leading && !slices.Equal(inSync, lead.InSync) {
		lead.InSync = inSync
		r.setLeadership(lead, after)
	}
}

// enough tells whether as many replicas are in sync as an answer to acks=all waits for: a majority, and
// if all is true what min.insync.replicas asks for. code is that of the error when they are not.
func (r *replicated) enough(code *kerr.Error, all bool) error {
	lead := r.lead.Load()
	if !lead.Leading {
		return nil // refused for another reason
	}
	need, n := r.required(all), 0
	for _, node := range lead.InSync {
		if !r.e.isDead(node) {
			n++
		}
	}
	if n < need {
		return kafkaproto.Faultf(code, "%d replicas of %s are in sync, %d are required; min.insync.replicas is %d%s",
			n, r.p.tp, need, r.p.minInSync.Load(), r.fullDisksNote())
	}
	return nil
}

// enoughToAppend confirms a shortage under votersMu, because a change of voters publishes the quorum before the ISR.
// It must not take mu, whose holder may be waiting for the disk.
func (r *replicated) enoughToAppend(all bool) error {
	if r.enough(kerr.NotEnoughReplicas, all) == nil {
		return nil
	}

	r.votersMu.Lock()
	defer r.votersMu.Unlock()
	return r.enough(kerr.NotEnoughReplicas, all)
}

// required is the number of replicas that acks=all, or else acks=1, needs now. Where failover is possible, a write waits for it.
func (r *replicated) required(all bool) int {
	need := 1
	if all {
		need = max(r.minInSync(), 1)
	}
	if r.failover.ready.Load() {
		return need
	}
	return max(need, int(r.quorum.Load()))
}

// VoterCount returns the number of voters in the Raft configuration, including those that are down, lost or demoted.
func (p *Partition) VoterCount() int {
	if r := p.rep.Load(); r != nil {
		return int(r.voterCount())
	}
	return 1
}

// minInSync is min.insync.replicas, capped at the number of voters. A replica that failover has demoted still counts.
func (r *replicated) minInSync() int { return int(min(r.p.minInSync.Load(), r.voterCount())) }

func (r *replicated) voterCount() int32 {
	seats := r.seats.Load()
	if r.failover.sole.Load() {
		seats = max(seats, 2)
	}
	return seats
}

// everything is Partition.spread where the commit says enough.
const everything = math.MaxUint64

// countSpread finds up to which entry a leader's log is on disk on min.insync.replicas replicas, and tells
// whether that has moved. Where a majority is as many, the commit says it; but for what was there when the
// configuration in force came: fewer voters may have committed that. The caller holds mu.
func (r *replicated) countSpread(out *group.Output) (moved bool) {
	if !r.lead.Load().Leading {
		return false // what was known stays true
	}
	if out.RoleChanged || out.Conf != nil {
		r.inherited = r.g.Tail()
	}
	need := r.minInSync()
	at, committed := uint64(everything), need <= int(r.quorum.Load())
	if !committed || r.inherited > 0 {
		at = r.haveOf(need)
	}
	if committed && at >= r.inherited {
		at, r.inherited = everything, 0
	}
	return r.p.spread.Swap(at) != at
}

// haveOf is the index up to which n voters have everything on disk.
func (r *replicated) haveOf(n int) uint64 {
	var have []uint64
	r.g.Progress(func(_ uint64, p group.Progress) {
		if !p.Learner {
			have = append(have, p.Match)
		}
	})
	slices.Sort(have)
	if at := len(have) - max(n, 1); at >= 0 {
		return have[at]
	}
	return 0
}

// lookAtShrunk answers who waits for all when too few replicas are left in sync: the write may be kept, and
// may be on too few (NOT_ENOUGH_REPLICAS_AFTER_APPEND). The caller holds mu and leads.
func (r *replicated) lookAtShrunk(after *after) {
	if err := r.enough(kerr.NotEnoughReplicasAfterAppend, true); err != nil {
		r.p.failAll(err, r.enough(kerr.NotEnoughReplicasAfterAppend, false) != nil, after)
	}
}
