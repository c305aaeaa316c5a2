package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// evacuation is a partition with a replica on a leaving broker.
type evacuation struct {
	p     *part
	cause Cause
	live  int // replicas that stay and are up
}

// compare puts repairs before drains, then the coordinators' topics first, then the partitions at most risk.
func (a evacuation) compare(b evacuation) int {
	return cmp.Or(
		cmp.Compare(a.cause, b.cause),
		cmp.Compare(oneIf(b.p.topic.coordinates), oneIf(a.p.topic.coordinates)),
		cmp.Compare(a.live, b.live),
	)
}

func (ev *evacuator) evacuations() (all []evacuation) {
	for _, p := range ev.parts {
		e := evacuation{p: p, cause: ev.urgency(p.Replicas)}
		if e.cause == 0 || p.Moving {
			continue
		}

		for _, id := range p.Replicas {
			e.live += oneIf(ev.leaving(id) == 0 && !ev.byID[id].Fenced)
		}
		all = append(all, e)
	}

	slices.SortStableFunc(all, evacuation.compare)
	return all
}

// evacuate moves the replicas of lost and draining brokers, as far as the disks have room (L11).
func (ev *evacuator) evacuate() {
	left := ev.queueWithinRoom(ev.evacuations())
	ev.plan.Unplaced = left.unplaced
	ev.noteCrowded()
	ev.noteSharedRacks()
	ev.noteAwaitingSpace()
	ev.shareSending(ev.startQueue())
	ev.evacuateLeaders(left.stuck)
	ev.holdEvacuations(left.held)
}

// leftovers describes the replicas that stay on leaving brokers.
type leftovers struct {
	held            map[Why]int
	stuck           []*part // of which no replica moves
	unplaced        []Unplaced
	drainLacksSpace bool
}

// queueEvacuations chooses the destinations. They replace those of an earlier call.
func (ev *evacuator) queueEvacuations(all []evacuation, room drainRoom) leftovers {
	ev.dropQueue()
	left, priority := leftovers{held: make(map[Why]int)}, 0
	for at, e := range all {
		if at > 0 && e.compare(all[at-1]) != 0 {
			priority++
		}
		if e.p.Leader < 0 {
			left.held[WhyLeaderless]++
			continue
		}

		q := ev.without(e.p, room)
		q.priority = priority
		if ev.urgency(q.to) != 0 {
			ev.explainStuck(&left, e.p, q.to)
		}
		if slices.Equal(q.to, e.p.Replicas) {
			left.stuck = append(left.stuck, e.p)
			continue
		}
		q.to = ev.ledByStaying(e.p, q.to)
		ev.enqueue(q)
	}
	return left
}

// evacuateLeaders gives the partitions that stay on a leaving broker another preferred leader.
func (ev *evacuator) evacuateLeaders(parts []*part) {
	for _, p := range parts {
		to := ev.ledByStaying(p, p.Replicas)
		if to[0] == p.Replicas[0] {
			continue
		}
		if !ev.fitsReorders(1) {
			return
		}
		ev.put(p, to, Move{Cause: ev.leaving(p.Replicas[0]), Broker: p.Replicas[0]})
	}
}

func (ev *evacuator) holdEvacuations(partitions map[Why]int) {
	for _, why := range []Why{WhyLeaderless, WhyNoBroker, WhyNoSpace} {
		h := Held{Why: why, Broker: -1, Partitions: partitions[why]}
		if why == WhyNoSpace && ev.limits.MinFree > 0 {
			for _, u := range ev.plan.Unplaced {
				h.Space += u.Space
			}
		}
		if h.Partitions > 0 {
			ev.hold(h)
		}
	}
}

// explainStuck notes why some of p's new replicas are still on leaving brokers.
func (ev *evacuator) explainStuck(left *leftovers, p *part, to []kafkaproto.NodeID) {
	if !slices.ContainsFunc(ev.nodes, func(n *node) bool { return n.takes && !slices.Contains(to, n.ID) }) {
		left.held[WhyNoBroker]++
		return
	}

	u := Unplaced{Topic: p.Topic, Partition: p.ID.Partition, Cause: ev.urgency(to)}
	for _, id := range to {
		floor := ev.limits.MinFree
		if p.coordinates() {
			floor = ev.boundedFloor(0)
		} else if ev.draining(id) {
			floor = ev.drainFloor(1)
		}
		if ev.leaving(id) != 0 {
			u.Space += int64(float64(p.Bytes)/(1-floor)) + 1
		}
	}

	left.held[WhyNoSpace]++
	left.unplaced = append(left.unplaced, u)
	left.drainLacksSpace = left.drainLacksSpace || slices.ContainsFunc(to, ev.draining)
}

// noteCrowded lists the destinations of the queue that end below the floor.
func (ev *evacuator) noteCrowded() {
	gets := make([]bool, len(ev.nodes))
	for _, q := range ev.queue {
		for _, id := range missing(q.to, q.from) {
			gets[ev.byID[id].index] = true
		}
	}

	for _, n := range ev.nodes {
		free := n.expectedFree()
		if share := n.freeShare(free, 0); gets[n.index] && share < ev.limits.MinFree {
			ev.plan.Crowded = append(ev.plan.Crowded, Crowded{Broker: n.ID, Free: max(free, 0), Share: share})
		}
	}
}

// noteSharedRacks counts the queued partitions that lack the space to keep their spread over the racks.
func (ev *evacuator) noteSharedRacks() {
	needless := ev.needlessSharing()
	for _, q := range ev.queue {
		ev.plan.SharingRacks += oneIf(ev.shared(q.to) > ev.shared(q.from) && needless(q.to))
	}
}

// noteAwaitingSpace lists the queued moves whose space depends on earlier copies.
func (ev *evacuator) noteAwaitingSpace() {
	for _, q := range ev.queue {
		if !q.awaitsSpace {
			continue
		}

		m := q.move
		m.Partition, m.Topic, m.Version = q.p.ID, q.p.Topic, q.p.Version
		m.From, m.To = slices.Clone(q.from), slices.Clone(q.to)
		m.Copy = int64(len(missing(q.to, q.from))) * q.p.Bytes
		ev.plan.AwaitingSpace = append(ev.plan.AwaitingSpace, m)
	}
}

// without replaces p's leaving brokers, as far as others have room. The move names the most urgent of them.
func (ev *evacuator) without(p *part, room drainRoom) queued {
	q := queued{p: p, to: slices.Clone(p.Replicas)}
	for at, id := range p.Replicas {
		cause := ev.leaving(id)
		if cause == 0 {
			continue
		}

		best := ev.bestCandidate(p, q.to, at, func(n *node) fit { return ev.fitForEvacuation(p, q.to, id, n, room) })
		if best.n == nil {
			continue
		}

		q.to[at] = best.n.ID
		q.awaitsSpace = q.awaitsSpace || best.fit == fitsPerhaps
		if q.move.Cause == 0 || cause < q.move.Cause {
			q.move = Move{Cause: cause, Broker: id}
		}
	}
	return q
}

// ledByStaying returns p's new replicas with one in front that stays, if its preferred leader leaves.
func (ev *evacuator) ledByStaying(p *part, to []kafkaproto.NodeID) []kafkaproto.NodeID {
	if ev.leaving(p.Replicas[0]) == 0 {
		return to
	}
	if at := ev.successor(p, to); at > 0 {
		return ledBy(to, to[at])
	}
	return to
}

// successor returns the position of the replica that stays and leads the fewest partitions of its topic, or -1.
func (ev *evacuator) successor(p *part, replicas []kafkaproto.NodeID) int {
	best := -1
	for at, id := range replicas {
		if !slices.Contains(p.Replicas, id) || ev.leaving(id) != 0 {
			continue
		}
		if best < 0 || ev.compareLeaders(p, ev.byID[id], ev.byID[replicas[best]]) < 0 {
			best = at
		}
	}
	return best
}
