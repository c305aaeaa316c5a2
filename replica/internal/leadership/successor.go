package leadership

import "slices"

// obstacles is a set of the things that count against a replica as a leader.
type obstacles uint16

// No successor has one of these.
const (
	leaving obstacles = 1 << iota
	learner
	offline
	down
	stopping
)

// A rule may tolerate these.
const (
	full obstacles = stopping << (iota + 1)
	refusing
	lagging
	silent
	unproven // its broker has not shown for long enough that it is up and keeps up
)

// canLead is the one test of a successor: it reports whether the replica has no obstacles but the tolerated ones.
func (r *Replica) canLead(tolerated obstacles) bool {
	var found obstacles
	note := func(o obstacles, present bool) {
		if present {
			found |= o
		}
	}

	note(leaving, r.Leaving)
	note(learner, !r.Voter)
	note(offline, r.Offline)
	note(down, r.Down)
	note(stopping, r.Stopping)
	note(full, r.Full)
	note(refusing, r.Refusing)
	note(lagging, !r.CaughtUp)
	note(silent, !r.Active)
	note(unproven, r.Rejoining || !r.Up)
	return found&^tolerated == 0
}

// atOnce is what does not delay a transfer that is wanted now. A replica that has caught up may be silent merely because
// the partition is idle.
const atOnce = silent | unproven

// first returns the first of some replicas that can lead, or nil.
func first(replicas []Replica, tolerated obstacles) *Replica {
	for i := range replicas {
		if replicas[i].canLead(tolerated) {
			return &replicas[i]
		}
	}
	return nil
}

// best returns the successor of a leader that must leave. One that can take over at once comes first, then the one with the
// most entries, then the preferred one. Among ranked replicas that can take over at once, the order alone decides.
func best(f *Facts) *Replica {
	if r := first(f.Replicas, atOnce); f.Ranked && r != nil {
		return r
	}

	for _, tolerated := range [...]obstacles{unproven, unproven | full | lagging, unproven | full | lagging | refusing} {
		var furthest *Replica
		for i := range f.Replicas {
			r := &f.Replicas[i]
			if r.canLead(tolerated) && (furthest == nil || r.Match > furthest.Match) {
				furthest = r
			}
		}
		if furthest != nil {
			return furthest
		}
	}
	return nil
}

// bestServing keeps the leadership from circulating while all brokers refuse clients.
func bestServing(f *Facts) *Replica {
	if r := best(f); r != nil && !r.Refusing {
		return r
	}
	return nil
}

// bestWithSpace keeps the leadership from circulating while all disks are full.
func bestWithSpace(f *Facts) *Replica {
	if r := bestServing(f); r != nil && !r.Full {
		return r
	}
	return nil
}

// requested returns the first replica that a request names and that can take over at once.
func requested(f *Facts) *Replica { return f.firstRequested(atOnce) }

// firstProven returns the first replica of a broker that keeps up. A transfer blocks writes for several syncs of the successor.
func firstProven(f *Facts) *Replica { return first(f.Replicas, silent) }

// firstAhead is firstProven among the replicas that are preferred to the leader.
func firstAhead(f *Facts) *Replica { return first(f.Replicas[:f.ahead()], silent) }

func (f *Facts) firstRequested(tolerated obstacles) *Replica {
	for _, node := range f.RequestedNodes {
		i := slices.IndexFunc(f.Replicas, func(r Replica) bool { return r.Node == node })
		if i >= 0 && f.Replicas[i].canLead(tolerated) {
			return &f.Replicas[i]
		}
	}
	return nil
}

// ahead returns the number of replicas to which the leader should return the leadership.
func (f *Facts) ahead() int {
	switch {
	case !f.Rebalances:
		return 0
	case f.Ranked:
		return f.Position
	}
	return min(f.Position, 1)
}

// othersCanElect reports whether an election without the leader is worth trying, even if some spare voters abstain. The voter
// with the median log wins it. A ready leader serves reads, so it gives way only if that voter is sure to run.
func (f *Facts) othersCanElect(spare int) bool {
	running := 0
	for i := range f.Replicas {
		r := &f.Replicas[i]
		if r.canLead(leaving|full|refusing|lagging|atOnce) && r.Up {
			running++
		}
	}

	medianRuns := running == f.Voters-1 && f.Voters%2 == 1 && !f.Joint
	return running-spare > f.Voters/2 && (!f.Ready || medianRuns)
}

// RequestedIsCatchingUp reports whether a request that Decide has not granted may succeed shortly.
func (f *Facts) RequestedIsCatchingUp() bool {
	r := f.firstRequested(atOnce | lagging)
	return r != nil && r.InSync
}

// AwaitsServing reports whether a leader that refuses clients may get a successor with no event but the passing of time.
func (f *Facts) AwaitsServing() bool {
	return f.Refusing && first(f.Replicas, learner|stopping|full|lagging|atOnce) != nil
}

// AwaitsPreferred reports whether the leadership may return to a preferred replica with no event but the passing of time.
func (f *Facts) AwaitsPreferred() bool {
	passing := learner | stopping | lagging | silent
	if !f.Settled { // That time must also pass while the broker is rejoining.
		passing |= unproven
	}
	return first(f.Replicas[:f.ahead()], passing) != nil
}
