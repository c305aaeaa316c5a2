package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
)

// gainFactor is how many bytes a replica that restores redundancy receives outside the throttle for each byte appended.
// One keeps up with the producers. The other shrinks the backlog even if the throttle passes nothing.
const gainFactor = 2

// reassignment separates the replicas that a reassignment adds from those that the partition should have already.
type reassignment struct {
	adding   []uint64
	existing []kafkaproto.NodeID
	damaged  bool // a replica is lost or being rebuilt
}

func reassignmentOf(s *Spec) *reassignment {
	a := reassignment{damaged: len(s.Lost)+len(s.Healing) > 0}
	for _, m := range s.Replicas {
		if m.isIn(s.Adding) && !m.isIn(s.Healing) {
			a.adding = append(a.adding, m.ID)
		} else {
			a.existing = append(a.existing, m.Node)
		}
	}
	return &a
}

// restores reports whether the partition has too few copies until a replica catches up. That is true of every replica
// except one that is added while all others are available.
func (r *replicated) restores(id uint64) bool {
	a := r.reassignment.Load()
	return a == nil || a.damaged || !slices.Contains(a.adding, id) || slices.ContainsFunc(a.existing, r.e.isDead)
}

// restoreVoters promotes the learners that the partition had before its reassignment, while the added ones are not ready.
// Those may be throttled or down, and the ISR must not wait for them. wanted are all learners that are to become voters.
// The caller holds mu and leads.
func (r *replicated) restoreVoters(conf journal.ConfState, wanted []uint64) {
	a := r.reassignment.Load()
	if a == nil || len(a.adding) == 0 {
		return
	}

	added := func(id uint64) bool { return slices.Contains(a.adding, id) }
	promote := slices.DeleteFunc(slices.Clone(wanted), added)
	if len(promote) == 0 && r.failover.Version != 0 && len(conf.Voters) == 1 {
		promote = r.demotedPeer(conf, added)
	}
	if len(promote) == 0 || !r.caughtUp(promote) || !r.mayChangeVoters(promote) {
		return
	}

	changes := r.promotions(promote)
	for _, id := range conf.Voters { // A rebuilt replica takes the place of its predecessor, or it would raise the quorum.
		_, known := r.nodes[id]
		if !known && !r.wants(id) && id != r.self {
			changes = append(changes, raftdata.ConfChangeSingle{Type: raftdata.ConfChangeRemoveNode, NodeID: id})
		}
	}
	r.change(changes...)
}

// demotedPeer returns the leaving replica that a two-replica failover has demoted, if any. It is the second copy until the
// reassignment ends. A learner whose addition was canceled is younger.
func (r *replicated) demotedPeer(conf journal.ConfState, added func(uint64) bool) []uint64 {
	for _, id := range slices.Sorted(slices.Values(conf.Learners)) {
		if _, known := r.nodes[id]; known && !added(id) {
			return []uint64{id}
		}
	}
	return nil
}

// transfer applies the leader's throttle to the data for one replica. It is not safe for concurrent use.
type transfer struct {
	r       *replicated
	to      uint64
	written int64 // the partition's appended bytes when credit was last updated
	credit  int64 // bytes that may bypass the throttle; negative after a large message
}

func (r *replicated) newTransfer(to uint64) *transfer {
	return &transfer{r: r, to: to, written: r.p.written.Load()}
}

// pass reports whether size bytes may be sent now, and accounts for them.
func (t *transfer) pass(size int64) bool {
	e, written := t.r.e, t.r.p.written.Load()
	earned := gainFactor * (written - t.written)
	t.written = written
	if !t.r.restores(t.to) {
		return e.catchUp.pass(e.clock.Now(), size)
	}
	if t.credit += earned; t.credit > 0 {
		t.credit -= size
		return true
	}
	return e.catchUp.passFirst(e.clock.Now(), size)
}

// transferTo returns the transfer of entries to a learner. The caller holds mu.
func (r *replicated) transferTo(id uint64) *transfer {
	f := r.followers.edit(id)
	if f.transfer == nil {
		f.transfer = r.newTransfer(id)
	}
	return f.transfer
}

// endTransfers ends the transfers to replicas that are no longer throttled. The caller holds mu.
func (r *replicated) endTransfers() {
	for _, f := range r.followers {
		if f.transfer != nil && !r.throttles(f.id) {
			f.transfer = nil
		}
	}
}
