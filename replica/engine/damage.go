package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/internal/leadership"
	"github.com/sluicelog/sluice/replica/transport"
)

// A replica whose log is damaged may lack what it has acknowledged (G18). It is out of use from then on, also after a
// restart: it does not vote, lead or answer. The others go on, and it is made anew under another id:
//
//	log is offline ──► giveUp: who has most leads ──► Options.OnUnusable ──► the broker tells the leader
//	                                                                                │ Spare: not in sync, and a
//	a new replica here, a learner first ◄── Open with a new id ◄── the metadata ◄───┘ majority has everything

// giveUp stops a group whose log has gone offline. A leader first tells its successor to campaign. It sends that itself and
// takes no turn, because the group never runs again. The caller holds mu.
func (r *replicated) giveUp(cause error, after *after) {
	if role := r.g.Role(); role.Leading {
		if d := leadership.Decide(r.facts(nil)); d.Reason == leadership.Offline {
			order := raftdata.Message{Type: raftdata.MsgTimeoutNow, From: r.self, To: d.Successor, Term: role.Term}
			r.send(d.Successor, &transport.Message{Group: r.p.id, Raft: order})
			r.report(d)
		}
	}
	r.die(errOffline(r.p.tp, cause), after)
}

// die ends a group whose log is offline. The caller holds mu.
func (r *replicated) die(err error, after *after) {
	r.dead = err
	r.stopTicks()
	r.setLeadership(Leadership{Leader: noNode, Epoch: r.lead.Load().Epoch}, after) // others can lead
	after.add(func() {
		r.p.fail(err)
		r.e.tellUnusable(r.p)
	})
}

// tellUnusable tells of a replica that is out of use. No lock is held.
func (e *Engine) tellUnusable(p *Partition) {
	if !p.Unusable() {
		return
	}
	if err := p.Condemn(); err != nil {
		e.log.Error("failed to mark a replica as corrupt; it is not replaced until it is marked; check the disk", "partition", p.tp.String(), "error", err)
	}
	if e.onUnusable != nil {
		e.onUnusable(p)
	}
}

// Unusable tells whether the replica here is out of use while there are others, whose leader must know of it.
func (p *Partition) Unusable() bool {
	return p.gone.Load() == nil && !p.managed && (p.rep.Load() != nil || p.shared.Load()) && p.log.Offline() != nil
}

// Damaged tells whether an unusable replica is damaged: it is to be made anew. What failed for another reason, as a
// write that could not be taken back, is whole after a restart.
func (p *Partition) Damaged() bool { return p.Unusable() && kafkaproto.IsCorrupt(p.log.Offline()) }

// Condemn has a damaged replica stay out of use after a restart, too. Before that is durable another one may not get
// its place: the leader goes by what it was told, and this one must not vote or acknowledge behind that.
func (p *Partition) Condemn() error {
	if !p.Damaged() {
		return nil
	}
	return p.log.Condemn()
}

// Replica is the id of the replica here; 0: not known, in the solo form.
func (p *Partition) Replica() uint64 { return p.replica.Load() }

// Unfit tells the leader that another replica is out of use: it does not count as in sync, and is not asked to lead,
// until it is heard of again.
func (p *Partition) Unfit(replica uint64) {
	if r := p.rep.Load(); r != nil {
		r.do(func(*group.Group) { r.setUnfit(replica) })
	}
}

// setUnfit is Unfit. The caller holds mu.
func (r *replicated) setUnfit(replica uint64) {
	r.followers.edit(replica).unfit = true
	r.publishUnfit()
}

// WhenSpare is Unfit of a corrupt replica, and reports whether the partition can do without that replica's records: this
// broker is the confirmed leader, and a majority of the voters has all that is committed, none of them being unfit. Raft
// would not ask for that, as it counts what a replica has once acknowledged.
// It calls done at most once, possibly under the group's lock, so done must not block.
func (p *Partition) WhenSpare(replica uint64, done func(error)) {
	r := p.rep.Load()
	if r == nil {
		done(kafkaproto.Faultf(kerr.NotLeaderForPartition, "%s has no other replicas here", p.tp))
		return
	}
	epoch := p.LeaderEpoch()
	check := func(then func(error)) {
		r.do(func(*group.Group) {
			r.setUnfit(replica)
			then(r.maySpare(replica, uint64(epoch)))
		})
	}
	confirmed := func(err error) {
		if err != nil {
			done(err)
			return
		}
		check(done)
	}
	check(func(err error) { // check first, because confirmations that get no response accumulate
		if err != nil {
			done(err)
			return
		}
		r.in.Lock() // the current round takes the request
		defer r.in.Unlock()
		r.in.questions = append(r.in.questions, question{epoch: epoch, fn: confirmed})
	})
}

// maySpare is WhenSpare once the others have answered. The caller holds mu.
func (r *replicated) maySpare(replica, term uint64) error {
	if role := r.g.Role(); !role.Ready || role.Term != term {
		return kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s in epoch %d any more", r.p.tp, term)
	}
	sound := make(map[uint64]bool)
	r.g.Progress(func(id uint64, p group.Progress) {
		node, known := r.nodes[id]
		sound[id] = known && id != replica && !r.followers.get(id).unfit && !r.e.isDead(node) && p.Match >= p.Commit
	})
	conf := r.g.Conf()
	for _, voters := range [][]uint64{conf.Voters, conf.VotersOutgoing} {
		n := 0
		for _, id := range voters {
			if sound[id] {
				n++
			}
		}
		if len(voters) > 0 && n <= len(voters)/2 {
			return kafkaproto.Faultf(kerr.NotEnoughReplicas, "%d of %d replicas of %s have all committed records, excluding the corrupt replica",
				n, len(voters), r.p.tp)
		}
	}
	return nil
}

// hearOf takes note of who speaks: an unusable replica does not, until it was restarted. The caller holds mu.
func (r *replicated) hearOf(id uint64) {
	if r.followers.get(id).unfit {
		r.followers.edit(id).unfit = false
		r.publishUnfit()
		r.disturb() // the next ticks look at who is in sync
	}
}

// fit leaves out the brokers whose replicas are unfit. The caller holds mu.
func (r *replicated) fit(nodes []kafkaproto.NodeID) []kafkaproto.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(n kafkaproto.NodeID) bool {
		for _, f := range r.followers {
			if node, known := r.nodes[f.id]; f.unfit && known && node == n {
				return true
			}
		}
		return false
	})
}

// rescue turns raft's panic over a log that cannot be read into a partition that is offline. Any other
// panic is a broken invariant.
func (r *replicated) rescue(after *after) {
	cause := r.p.log.Offline()
	if cause == nil {
		return
	}
	if v := recover(); v != nil {
		r.die(errOffline(r.p.tp, errors.Join(cause, fmt.Errorf("the Raft group stopped: %v", v))), after)
	}
}
