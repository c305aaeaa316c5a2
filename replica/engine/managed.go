package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// A managed group (Spec.Managed) is told by its leader's broker where it is to be, term by term. So it
// is with the metadata: who its replicas are to be stands in its own log, and a leader that has not
// applied all of it would go by what was so before.

// Members is a group's configuration in force, by replica ids.
type Members struct {
	Voters, Learners []uint64
	// Joint means that a change is in progress, during which the former voters must form a majority too.
	Joint bool
}

// Members is the configuration in force, as this replica has applied it. The slices are not to be
// changed.
func (p *Partition) Members() Members {
	r := p.rep.Load()
	if r == nil {
		return Members{}
	}
	return *r.members.Load()
}

// setMembers publishes the configuration. The caller holds mu, or is the only user.
func (r *replicated) setMembers() {
	conf := r.g.Conf()
	learners := slices.Concat(conf.Learners, conf.LearnersNext)
	r.members.Store(&Members{Voters: slices.Clone(conf.Voters), Learners: learners, Joint: len(conf.VotersOutgoing) > 0})
	r.setVoters()
}

// Managed reports whether a partition is a managed group with a replica on this broker.
func (e *Engine) Managed(id kafkaproto.PartitionID) bool {
	r := e.group(id)
	return r != nil && r.managed
}

// Know tells a managed group on which brokers its replicas are.
func (p *Partition) Know(replicas []Replica) {
	p.place(0, slices.Clone(replicas))
}

// Place has a managed group go to these replicas, those with Learner staying learners, while this broker
// leads it in the given term. In a later term nothing happens until Place is called again.
func (p *Partition) Place(epoch kafkaproto.LeaderEpoch, replicas []Replica) {
	p.place(epoch, slices.Clone(replicas))
}

func (p *Partition) place(epoch kafkaproto.LeaderEpoch, replicas []Replica) {
	r := p.rep.Load()
	if r == nil || !r.managed {
		return
	}
	r.do(func(*group.Group) {
		for _, m := range replicas {
			r.nodes[m.ID] = m.Node
		}
		if epoch > 0 && (epoch != r.placeEpoch || !slices.Equal(replicas, r.target)) {
			r.target, r.placeEpoch, r.reported = replicas, epoch, false
		}
		r.setVoters()
	})
}

// awaitsPlace tells whether a managed group was not told yet where this term is to bring it.
func (r *replicated) awaitsPlace() bool {
	return r.managed && uint64(r.placeEpoch) != r.g.Role().Term
}

// nameLeader tells who leads once it is known on which broker that is. One that starts may hear from a leader that
// has joined while it was away, before its metadata say where. The caller holds mu.
func (r *replicated) nameLeader(after *after) {
	lead, role := *r.lead.Load(), r.g.Role()
	if lead.Leader != noNode || role.Leader == 0 || role.Leading || uint64(lead.Epoch) != role.Term {
		return
	}
	node, known := r.nodes[role.Leader]
	if !known {
		return
	}
	lead.Leader = node
	r.setLeadership(lead, after)
	after.add(r.p.wake)
}
