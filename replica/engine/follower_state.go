package engine

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/replica/transport"
)

// followerState is what a leader keeps about one replica, beside Raft's progress. The leader has one for itself too.
// A zero field means that nothing is known or pending.
type followerState struct {
	id uint64
	followerLag

	// These outlast a change of leader, until the code that set them clears them, or forgetFormer removes the entry.
	unfit        bool                // it is out of use (damage.go)
	shipDeadline int                 // the tick at which its snapshot transfer times out (ship.go)
	held         []transport.Message // appends that wait for the throttle or the window (throttle.go)
	backlog      *backlog            // set while its appends pass through the window
	transfer     *transfer           // set for a throttled learner of the current configuration
	detour       *detoured           // may be of an earlier term; see detouredOf
}

// followerLag is the part of a followerState that a new leader resets.
type followerLag struct {
	caught   bool   // caughtAt is set, possibly to tick 0
	caughtAt int    // the tick at which it was last seen to have everything
	heardAt  int    // the tick at which it was last active, to within an election timeout
	goal     logEnd // the log end that it is to reach next
	evidence *evidence
	// confirmed is the commit index that it has reported, or 0 if it is not quiescent (quiesce.go).
	confirmed uint64
	// behindSince is caughtAt as a time, once it lags. Ticks would miss the time in which the leader is quiescent.
	behindSince time.Time
}

func (l *followerLag) setCaughtAt(tick int) {
	if tick != l.caughtAt {
		l.behindSince = time.Time{}
	}
	l.caught = true
	l.caughtAt = tick
}

// outlastsLeader reports whether a field outside followerLag is set.
func (f *followerState) outlastsLeader() bool {
	return f.reserves() || f.shipDeadline > 0 || f.unfit || f.detour != nil
}

// reserves reports whether the replica has messages, or a part of a window or throttle, that must be released.
func (f *followerState) reserves() bool {
	return len(f.held) > 0 || f.backlog != nil || f.transfer != nil
}

// followerStates is sorted by replica id, so that a simulation is deterministic. An entry does not imply membership,
// which replicated.nodes holds. The group's lock guards it.
type followerStates []*followerState

// search returns the position that a replica has or would have.
func (s followerStates) search(id uint64) (at int, found bool) {
	for i, f := range s {
		if f.id >= id {
			return i, f.id == id
		}
	}
	return len(s), false
}

// get returns a copy of a replica's state, which is zero if it has none. It never allocates.
func (s followerStates) get(id uint64) followerState {
	if i, found := s.search(id); found {
		return *s[i]
	}
	return followerState{}
}

// edit returns a replica's state for a change, and adds it if necessary. A loop over s must not add one.
func (s *followerStates) edit(id uint64) *followerState {
	i, found := s.search(id)
	if !found {
		*s = slices.Insert(*s, i, &followerState{id: id})
	}
	return (*s)[i]
}

// resetLag clears every followerLag, and removes the entries that hold nothing else.
func (s *followerStates) resetLag() {
	*s = slices.DeleteFunc(*s, func(f *followerState) bool { return !f.outlastsLeader() })
	for _, f := range *s {
		f.followerLag = followerLag{}
	}
}

// forgetFormer removes the entries of replicas that neither the metadata nor Raft has any more. An entry that still
// reserves something stays until a later call. The caller holds mu.
func (r *replicated) forgetFormer(replicas []Replica) {
	conf, before := r.g.Conf(), len(r.followers)
	members := slices.Concat(conf.Voters, conf.VotersOutgoing, conf.Learners)
	r.followers = slices.DeleteFunc(r.followers, func(f *followerState) bool {
		assigned := slices.ContainsFunc(replicas, func(m Replica) bool { return m.ID == f.id })
		return !assigned && !slices.Contains(members, f.id) && !f.reserves()
	})

	if len(r.followers) < before {
		r.publishUnfit()
	}
}
