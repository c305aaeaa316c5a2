package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/replica/group"
)

// CheckQuiescence returns an error if the partition's Raft group gets no ticks although it has pending work. It is for
// simulations, and waits for the group's lock.
func (p *Partition) CheckQuiescence() error {
	r := p.rep.Load()
	if r == nil {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	switch state := r.quiescence.state; {
	case state == waking:
		return errors.New("a round has ended without waking the group")
	case state == quiescent:
		if work := r.pendingWork(); work != "" {
			return fmt.Errorf("the group is quiescent with %s", work)
		}
	case state != stopped && r.ticks > 0 && !r.e.ticking.contains(r): // A new group enters the set in its first round.
		return errors.New("the group is not quiescent, but gets no ticks")
	}
	return nil
}

// pendingWork names something that may need a tick to finish, or returns "". It is stated apart from mayRest, so that it
// also covers the work that relies on prolong, and the work that begins in a quiescent group.
func (r *replicated) pendingWork() string {
	role := r.g.Role()
	switch {
	case role.Leader == 0:
		return "no leader"
	case r.g.Blocked() != nil:
		return "a blocked write"
	case r.g.HasWork():
		return "output that was not flushed"
	case r.g.OwesCommit():
		return "a commit index that was not sent"
	case len(r.asked) > 0:
		return "a leadership check"
	case r.pointer != nil:
		return "a pointer that is not committed"
	case len(r.handovers) > 0 || r.g.Transferring():
		return "a leadership transfer"
	case r.failover.pending || r.g.Excluded() != 0:
		return "an unfinished failover"
	case !role.Leading:
		return ""
	case !role.Ready || r.g.Commit() < r.g.Tail():
		return "entries that are not committed"
	case len(r.g.Conf().VotersOutgoing) > 0:
		return "a joint configuration"
	}

	work := ""
	r.g.Progress(func(id uint64, p group.Progress) {
		f := r.followers.get(id)
		unconfirmed := f.confirmed > 0 && f.confirmed < p.Commit
		lacks := p.Match < r.g.Tail() || unconfirmed
		excused := r.isGone(id) || r.hasCalls() // the wake for a broker's return may be waiting
		switch {
		case p.Match < r.g.Tail() && slices.Contains(r.lead.Load().InSync, r.nodes[id]):
			work = fmt.Sprintf("replica %d in the ISR, although it lags", id)
		case (lacks && !excused) || len(f.held) > 0:
			work = fmt.Sprintf("entries or a commit index that replica %d lacks", id)
		}
	})
	return work
}

func (r *replicated) hasCalls() bool {
	r.in.Lock()
	defer r.in.Unlock()
	return len(r.in.calls) > r.in.quietCalls
}
