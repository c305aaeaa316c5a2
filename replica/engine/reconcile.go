package engine

import (
	"slices"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/internal/leadership"
)

// assign takes over who the replicas are, and tells whether there is something to do, or to tell: others are
// wanted than before, or what was wanted meanwhile was taken back. The caller holds mu, or is the only user.
func (r *replicated) assign(s *Spec) (changed bool) {
	defer r.setVoters() // Raft may have added a voter before the metadata named its broker
	for _, m := range s.Replicas {
		r.nodes[m.ID] = m.Node
	}
	if r.managed {
		return false
	}
	r.reassignment.Store(reassignmentOf(s))
	r.setDetour(s.Detour)
	changed = r.failover.update(s.Failover, r.self)
	if r.ranked.Swap(s.Ranked) != s.Ranked {
		changed = true
	}
	for id := range r.nodes { // a damaged one's place was given to another; raft may count it still
		if slices.Contains(s.Lost, id) || !slices.ContainsFunc(s.Replicas, func(m Replica) bool { return m.ID == id }) {
			delete(r.nodes, id)
		}
	}
	r.forgetFormer(s.Replicas)
	target := slices.DeleteFunc(slices.Clone(s.Replicas), func(m Replica) bool { return m.isIn(s.Removing) })
	if slices.Equal(target, r.target) && len(s.Adding)+len(s.Removing)+len(s.Lost) == 0 {
		return changed
	}
	r.target, r.reported, r.widening = target, false, widening{}
	return true
}

// reconcile is the leader's way from the configuration in force to the target:
//
//	files for what is long written, where that is much (files.go)
//	      |
//	add what is missing, as learners
//	      | caught up; a learner that the partition had before does not wait for the added ones (restore.go)
//	one joint change: learners become voters, voters that are to be learners do so, who is not in the
//	target goes
//	      | applied
//	OnPlaced
//
// A leader that is to go itself stays in that change, hands over to one of the target, and is removed
// by it. One change at a time; each call proposes at most one.
func (r *replicated) reconcile() {
	r.tenure.leaving = false
	conf := r.g.Conf()
	if len(conf.VotersOutgoing) > 0 || len(r.target) == 0 || r.awaitsPlace() || r.g.Excluded() != 0 {
		return // a joint change is on its way
	}
	var promote, demote []uint64
	for _, m := range r.target {
		switch {
		case slices.Contains(conf.Voters, m.ID):
			if m.Learner {
				demote = append(demote, m.ID)
			}
		case slices.Contains(conf.Learners, m.ID):
			if !m.Learner {
				promote = append(promote, m.ID)
			}
		default:
			if r.filesFirst() {
				r.change(raftdata.ConfChangeSingle{Type: raftdata.ConfChangeAddLearnerNode, NodeID: m.ID})
			}
			return
		}
	}
	if !r.caughtUp(promote) || !r.mayChangeVoters(promote) {
		r.restoreVoters(conf, promote)
		return
	}
	mayVote := r.wants(r.self) && !slices.Contains(demote, r.self)
	leaving, waits := r.removable(slices.DeleteFunc(slices.Concat(conf.Voters, conf.Learners), r.wants))
	r.tenure.leaving = !mayVote && len(promote) == 0 && !waits
	if r.tenure.leaving && leadership.Decide(r.facts(nil)).Successor != 0 {
		return // The transfer precedes the removals.
	}
	changes := r.promotions(promote)
	for _, id := range demote {
		if id != r.self {
			changes = append(changes, raftdata.ConfChangeSingle{Type: raftdata.ConfChangeAddLearnerNode, NodeID: id})
		}
	}
	for _, id := range leaving {
		if id != r.self {
			changes = append(changes, raftdata.ConfChangeSingle{Type: raftdata.ConfChangeRemoveNode, NodeID: id})
		}
	}
	switch {
	case len(changes) > 0:
		r.change(changes...)
	case waits, !mayVote:
	case !r.reported && r.g.ConfDurable(): // who is not in the target may throw away what it has
		r.reported = true
		if r.e.onPlaced != nil {
			r.e.onPlaced(r.p, slices.Clone(r.target))
		}
	}
}

// wants reports whether a replica is in the target.
func (r *replicated) wants(id uint64) bool {
	return slices.ContainsFunc(r.target, func(m Replica) bool { return m.ID == id })
}

// promotions returns the changes that make voters of learners that have caught up.
func (r *replicated) promotions(ids []uint64) (changes []raftdata.ConfChangeSingle) {
	for _, id := range ids {
		r.followers.edit(id).setCaughtAt(r.ticks) // At a distance, lookAtLag would see that only after the promotion.
		changes = append(changes, raftdata.ConfChangeSingle{Type: raftdata.ConfChangeAddNode, NodeID: id})
	}
	return changes
}

// removable returns the unwanted replicas that Options.MayRemove releases, and whether others must stay.
func (r *replicated) removable(unwanted []uint64) (ids []uint64, waits bool) {
	n := len(unwanted)
	ids = slices.DeleteFunc(unwanted, func(id uint64) bool {
		node, known := r.nodes[id]
		return known && r.e.mayRemove != nil && !r.e.mayRemove(r.p, node, r.e.isDead(node))
	})
	return ids, len(ids) < n
}

// change proposes one change. Until it is committed another one would only fill the log: raft takes an empty entry
// in its place.
func (r *replicated) change(changes ...raftdata.ConfChangeSingle) {
	if r.changeAt > r.g.Commit() {
		return
	}
	cc := raftdata.ConfChangeV2{Changes: changes}
	if len(changes) > 1 {
		cc.Transition = raftdata.ConfChangeTransitionJointImplicit
	}
	if err := r.g.ProposeConf(cc); err != nil {
		r.e.log.Debug("configuration not changed", "partition", r.p.tp.String(), "error", err)
		return
	}
	r.changeAt = r.g.Tail() + 1
}

// isNear tells whether a replica has what is due from it: it is as far as those that count, whose
// own writes are on their way, too. A number of entries would say nothing: at a high rate all lack many, at
// a low one a few can be seconds.
func (r *replicated) isNear(id uint64, p *group.Progress) bool {
	return p.Replicating && p.Match >= r.dueFrom(id)
}

// caughtUp tells whether all of ids can vote without holding up anybody who writes.
func (r *replicated) caughtUp(ids []uint64) bool {
	n := 0
	r.g.Progress(func(id uint64, p group.Progress) {
		if slices.Contains(ids, id) && r.isNear(id, &p) {
			n++
		}
	})
	return n == len(ids)
}

// TellAgain has OnPlaced called again: what was told could not be made use of.
func (p *Partition) TellAgain() {
	if r := p.rep.Load(); r != nil {
		r.do(func(*group.Group) { r.reported = false })
	}
}
