package engine

import (
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// ReplicaStatus is what a leader knows of one replica.
type ReplicaStatus struct {
	Replica                   // Learner: it has no vote now
	End     kafkaproto.Offset // behind the last record that it has
	// Silent is how long it was not heard of, to an election timeout; Behind is how long ago it had everything.
	Silent, Behind time.Duration
}

// Status is the state of all replicas; nil when this broker does not lead.
func (p *Partition) Status() []ReplicaStatus {
	r := p.rep.Load()
	if r == nil {
		return []ReplicaStatus{{Replica: Replica{ID: p.replica.Load(), Node: p.self[0]}, End: p.LogEnd()}}
	}
	all, match := r.status()
	for i := range all { // the log is read without the group's lock
		var err error
		if all[i].End, err = p.log.OffsetBehind(match[i]); err != nil {
			all[i].End = p.LogStart() // it lacks what is not kept any more, or the log has just been cut
		}
	}
	return all
}

// status gives the replicas, and up to which entry each has everything.
func (r *replicated) status() (all []ReplicaStatus, match []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dead != nil || !r.g.Role().Leading {
		return nil, nil
	}
	r.g.Progress(func(id uint64, p group.Progress) {
		s := ReplicaStatus{Replica: Replica{ID: id, Node: r.nodes[id], Learner: p.Learner}}
		if id != r.self && !r.e.lives(s.Node) {
			s.Silent = time.Duration(r.ticks-r.followers.get(id).heardAt) * tickEvery
		}
		if s.Behind = s.Silent; p.Match < p.LastIndexHere {
			s.Behind = max(s.Silent, time.Duration(r.ticks-r.followers.get(id).caughtAt)*tickEvery)
		}
		all, match = append(all, s), append(match, p.Match)
	})
	return all, match
}
