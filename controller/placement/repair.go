package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// leaving says why a broker's replicas have to go; 0 when they need not.
func (w *work) leaving(id kafkaproto.NodeID) Cause {
	switch n := w.byID[id]; {
	case n == nil || n.lost:
		return CauseLost
	case n.Draining:
		return CauseDrain
	}
	return 0
}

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

func (w *work) evacuations() (all []evacuation) {
	for _, p := range w.parts {
		e := evacuation{p: p, cause: w.urgency(p.Replicas)}
		if e.cause == 0 || p.Moving {
			continue
		}

		for _, id := range p.Replicas {
			e.live += oneIf(w.leaving(id) == 0 && !w.byID[id].Fenced)
		}
		all = append(all, e)
	}

	slices.SortStableFunc(all, evacuation.compare)
	return all
}

// evacuate moves the replicas of lost and draining brokers, as far as the disks have room (L11).
func (w *work) evacuate() {
	left := w.queueWithinRoom(w.evacuations())
	w.plan.Unplaced = left.unplaced
	w.noteCrowded()
	w.noteSharedRacks()
	w.shareSending(w.startQueue())
	w.evacuateLeaders(left.stuck)
	w.holdEvacuations(left.held)
}

// leftovers describes the replicas that stay on leaving brokers.
type leftovers struct {
	held            map[Why]int
	stuck           []*part // of which no replica moves
	unplaced        []Unplaced
	drainLacksSpace bool
}

// queueEvacuations chooses the destinations. They replace those of an earlier call.
func (w *work) queueEvacuations(all []evacuation, room drainRoom) leftovers {
	w.dropQueue()
	left, priority := leftovers{held: make(map[Why]int)}, 0
	for at, e := range all {
		if at > 0 && e.compare(all[at-1]) != 0 {
			priority++
		}
		if e.p.Leader < 0 {
			left.held[WhyLeaderless]++
			continue
		}

		q := w.without(e.p, room)
		q.priority = priority
		if w.urgency(q.to) != 0 {
			w.explainStuck(&left, e.p, q.to)
		}
		if slices.Equal(q.to, e.p.Replicas) {
			left.stuck = append(left.stuck, e.p)
			continue
		}
		q.to = w.ledByStaying(e.p, q.to)
		w.enqueue(q)
	}
	return left
}

// evacuateLeaders gives the partitions that stay on a leaving broker another preferred leader.
func (w *work) evacuateLeaders(parts []*part) {
	for _, p := range parts {
		to := w.ledByStaying(p, p.Replicas)
		if to[0] == p.Replicas[0] {
			continue
		}
		if !w.fitsReorders(1) {
			return
		}
		w.put(p, to, Move{Cause: w.leaving(p.Replicas[0]), Broker: p.Replicas[0]})
	}
}

func (w *work) holdEvacuations(partitions map[Why]int) {
	for _, why := range []Why{WhyLeaderless, WhyNoBroker, WhyNoSpace} {
		h := Held{Why: why, Broker: -1, Partitions: partitions[why]}
		if why == WhyNoSpace && w.limits.MinFree > 0 {
			for _, u := range w.plan.Unplaced {
				h.Space += u.Space
			}
		}
		if h.Partitions > 0 {
			w.hold(h)
		}
	}
}

// explainStuck notes why some of p's new replicas are still on leaving brokers.
func (w *work) explainStuck(left *leftovers, p *part, to []kafkaproto.NodeID) {
	if !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.takes && !slices.Contains(to, n.ID) }) {
		left.held[WhyNoBroker]++
		return
	}

	u := Unplaced{Topic: p.Topic, Partition: p.ID.Partition, Cause: w.urgency(to)}
	for _, id := range to {
		floor := w.limits.MinFree
		if p.coordinates() {
			floor = w.boundedFloor(0)
		} else if w.draining(id) {
			floor = w.drainFloor(1)
		}
		if w.leaving(id) != 0 {
			u.Space += int64(float64(p.Bytes)/(1-floor)) + 1
		}
	}

	left.held[WhyNoSpace]++
	left.unplaced = append(left.unplaced, u)
	left.drainLacksSpace = left.drainLacksSpace || slices.ContainsFunc(to, w.draining)
}

// noteCrowded lists the destinations of the queue that end below the floor.
func (w *work) noteCrowded() {
	gets := make([]bool, len(w.nodes))
	for _, q := range w.queue {
		for _, id := range missing(q.to, q.from) {
			gets[w.byID[id].index] = true
		}
	}

	for _, n := range w.nodes {
		if share := n.freeShare(n.Disk.Free, 0); gets[n.index] && share < w.limits.MinFree {
			w.plan.Crowded = append(w.plan.Crowded, Crowded{Broker: n.ID, Free: max(n.Disk.Free, 0), Share: share})
		}
	}
}

// noteSharedRacks counts the queued partitions that lack the space to keep their spread over the racks.
func (w *work) noteSharedRacks() {
	needless := w.needlessSharing()
	for _, q := range w.queue {
		w.plan.SharingRacks += oneIf(w.shared(q.to) > w.shared(q.from) && needless(q.to))
	}
}

// without replaces p's leaving brokers, as far as others have room. The move names the most urgent of them.
func (w *work) without(p *part, room drainRoom) queued {
	q := queued{p: p, to: slices.Clone(p.Replicas)}
	for at, id := range p.Replicas {
		cause := w.leaving(id)
		if cause == 0 {
			continue
		}

		best := w.bestCandidate(p, q.to, at, func(n *node) fit { return w.fitForEvacuation(p, q.to, id, n, room) })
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
func (w *work) ledByStaying(p *part, to []kafkaproto.NodeID) []kafkaproto.NodeID {
	if w.leaving(p.Replicas[0]) == 0 {
		return to
	}
	if at := w.successor(p, to); at > 0 {
		return ledBy(to, to[at])
	}
	return to
}

// successor returns the position of the replica that stays and leads the fewest partitions of its topic, or -1.
func (w *work) successor(p *part, replicas []kafkaproto.NodeID) int {
	best := -1
	for at, id := range replicas {
		if !slices.Contains(p.Replicas, id) || w.leaving(id) != 0 {
			continue
		}
		if best < 0 || w.compareLeaders(p, w.byID[id], w.byID[replicas[best]]) < 0 {
			best = at
		}
	}
	return best
}

// waiting reports whether a broker is away that may come back: what is uneven without it need not
// be so with it.
func (w *work) waiting() (yes bool) {
	for _, n := range w.nodes {
		if (n.Fenced || n.Stopping) && !n.lost && !n.Draining {
			yes = true
			h := Held{Why: WhyAway, Broker: n.ID, Partitions: len(n.on)}
			if n.Fenced {
				h.Left = w.limits.LostAfter - n.Away
			}
			w.hold(h)
		}
	}
	return yes
}
