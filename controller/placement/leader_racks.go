package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// RackRank returns the position of a rack among a topic's racks for leaders. All other racks share the position after the last.
func RackRank(racks []string, rack string) int {
	if at := slices.Index(racks, rack); at >= 0 {
		return at
	}
	return len(racks)
}

// effectiveRacks returns nil if no broker is in any of the racks, so that a misspelled list leaves the balancing as it is.
func effectiveRacks(racks []string, brokers []Broker) []string {
	if len(racks) == 0 || !slices.ContainsFunc(brokers, func(b Broker) bool { return slices.Contains(racks, b.Rack) }) {
		return nil
	}
	return racks
}

// pinned reports whether racks decide which replica leads (L6).
func (p *part) pinned() bool { return len(p.LeaderRacks) > 0 }

func (w *work) countPinned(p *part, change int) {
	if !p.pinned() {
		return
	}
	if n := w.byID[p.Replicas[0]]; n != nil {
		n.pinned += change
	}
}

// rank orders the brokers as leaders of p, lower first. A broker that is down keeps its rank until it is lost, so that an
// outage changes no metadata.
func (w *work) rank(p *part, id kafkaproto.NodeID) int {
	switch {
	case !p.pinned():
		return 0
	case w.leaving(id) != 0:
		return math.MaxInt
	}
	return RackRank(p.LeaderRacks, w.byID[id].Rack)
}

// reach lists the ranks of the racks that have a replica, in the order in which they would lead. A second replica in a rack
// counts as one in an unlisted rack. A lower reach is better. It is nil unless p is pinned.
func (w *work) reach(p *part, replicas []kafkaproto.NodeID) (ranks []int) {
	if !p.pinned() {
		return nil
	}

	for _, id := range replicas {
		rank := w.rank(p, id)
		if slices.Contains(ranks, rank) {
			rank = max(rank, len(p.LeaderRacks))
		}
		ranks = append(ranks, rank)
	}
	slices.Sort(ranks)
	return ranks
}

// leavesListedRack reports whether p would have a worse reach after its replica has moved.
func (w *work) leavesListedRack(p *part, from, to *node) bool {
	return p.pinned() && slices.Compare(w.reach(p, replaced(p.Replicas, from.ID, to.ID)), w.reach(p, p.Replicas)) > 0
}

// gather moves a replica into a listed rack that lacks one, as after a drain or a long outage of that rack.
func (w *work) gather() {
	blocked := 0
	for _, p := range w.parts {
		if !p.pinned() || !p.still() {
			continue
		}

		from, to := w.gathering(p, w.hasSpaceToLead)
		if to == nil {
			if _, full := w.gathering(p, func(*part, *node) bool { return true }); full != nil {
				blocked++
			}
			continue
		}
		w.enqueue(queued{p: p, to: replaced(p.Replicas, from, to.ID), move: Move{Cause: CauseLeaderRack, Broker: from}})
	}
	w.startQueue()

	if blocked > 0 {
		w.hold(Held{Why: WhyLeaderRackFull, Broker: -1, Partitions: blocked})
	}
}

// hasSpaceToLead reports whether a replica of p would fill a disk less than shed would empty it (L5).
func (w *work) hasSpaceToLead(p *part, n *node) bool {
	return w.takesLeaders(n) && n.holds(p, w.disks.floor(balanceAbove)) &&
		n.keeps(lowestFloor*w.limits.MinFree, n.Disk.Free, p.Bytes)
}

// gathering returns the move to an eligible broker that improves the reach of p most, or a nil broker. It never makes more
// replicas share a rack.
func (w *work) gathering(p *part, eligible func(*part, *node) bool) (from kafkaproto.NodeID, to *node) {
	reach := w.reach(p, p.Replicas)
	if listed := len(p.LeaderRacks); listed > 0 && listed <= len(reach) && reach[listed-1] < listed {
		return from, nil // Every listed rack has a replica.
	}

	best := reach
	helps := func(n *node) bool {
		rank := w.rank(p, n.ID)
		return rank < len(p.LeaderRacks) && !slices.Contains(reach, rank) && eligible(p, n)
	}

	for at, id := range slices.Backward(p.Replicas) {
		n := w.replacement(p, p.Replicas, at, helps)
		if n == nil {
			continue
		}
		next := replaced(p.Replicas, id, n.ID)
		if r := w.reach(p, next); w.shared(next) <= w.shared(p.Replicas) && slices.Compare(r, best) < 0 {
			from, to, best = id, n, r
		}
	}
	return from, to
}

// inRackOrder sorts replicas by rank. If that changes the first one, the best broker with the fewest leaders takes its place.
func (w *work) inRackOrder(p *part, replicas []kafkaproto.NodeID) []kafkaproto.NodeID {
	if !p.pinned() {
		return replicas
	}

	sorted := slices.Clone(replicas)
	slices.SortStableFunc(sorted, func(a, b kafkaproto.NodeID) int { return cmp.Compare(w.rank(p, a), w.rank(p, b)) })
	if sorted[0] == replicas[0] {
		return sorted
	}

	leader := w.byID[sorted[0]] // it outranks another broker, so it is registered
	for _, id := range sorted[1:] {
		if n := w.byID[id]; w.rank(p, id) == w.rank(p, leader.ID) && w.takesLeaders(n) && w.compareLeaders(p, n, leader) < 0 {
			leader = n
		}
	}
	return ledBy(sorted, leader.ID)
}

// orderByRacks reorders the replicas that are not in the order of their racks. It copies nothing.
func (w *work) orderByRacks() {
	for _, p := range w.parts {
		if !p.pinned() || !p.still() {
			continue
		}

		to := w.inRackOrder(p, p.Replicas)
		if slices.Equal(to, p.Replicas) {
			continue
		}
		if !w.fitsReorders(1) {
			return
		}
		w.put(p, to, Move{Cause: CauseLeaderRack, Broker: p.Replicas[0]})
	}
}

// shareLeaders evens out the leaders of pinned partitions between equally good brokers, once nothing else is left to do.
// Each step lowers the sum of the squares of node.pinned and worsens no measure, so it ends.
func (w *work) shareLeaders() {
	if len(w.plan.Moves) > 0 {
		return
	}

	for _, step := range []func(from, to *node) bool{w.passLeader, w.moveLeader} {
		for !w.limited {
			if !w.shareOnce(step) {
				break
			}
		}
		if len(w.plan.Moves) > 0 { // copy only if no reordering helps
			return
		}
	}
}

// shareOnce tries a step on the pairs of brokers whose leaders differ too much, the most loaded first, until one succeeds.
func (w *work) shareOnce(step func(from, to *node) bool) bool {
	nodes := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return !n.takes })
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(a.pinned, b.pinned) })

	for _, from := range slices.Backward(nodes) {
		slack := max(1, w.limits.Tolerance*float64(from.pinned))
		for _, to := range nodes {
			if float64(from.pinned-to.pinned) > slack && w.takesLeaders(to) && step(from, to) {
				return true
			}
		}
	}
	return false
}

func (p *part) pinnedTo(n *node) bool { return p.pinned() && p.Replicas[0] == n.ID }

// cheapestFirst lists the eligible pinned partitions that a broker leads, by the price of handing them to another.
func (w *work) cheapestFirst(from, to *node, eligible func(*part) bool) []*part {
	var led []*part
	for _, p := range from.led {
		if p.pinned() && p.still() && eligible(p) {
			led = append(led, p)
		}
	}
	return byPrice(led, func(p *part) leaderPrice { return w.leaderPrice(p, from, to) }, leaderPrice.compare)
}

// passLeader makes an equally good replica the preferred leader of one partition.
func (w *work) passLeader(from, to *node) bool {
	parts := w.cheapestFirst(from, to, func(p *part) bool {
		return slices.Contains(p.Replicas, to.ID) && w.rank(p, to.ID) == w.rank(p, from.ID)
	})
	if len(parts) == 0 {
		return false
	}

	if w.fitsReorders(1) {
		w.put(parts[0], ledBy(parts[0].Replicas, to.ID), Move{Cause: CauseLeaderShare, Broker: from.ID})
	}
	return true
}

// moveLeader moves one leading replica within its rack. It is needed where a partition has one replica in each rack. If the
// move alone would worsen a measure, a replica of about the same size comes back.
func (w *work) moveLeader(from, to *node) bool {
	if from.rackOf != to.rackOf {
		return false
	}

	floor := w.disks.floor(balanceAbove)
	back := slices.DeleteFunc(slices.Clone(to.on), func(q *part) bool {
		return q.pinnedTo(to) || !q.still() || slices.Contains(q.Replicas, from.ID) || !from.holds(q, floor) ||
			w.strainsDisk(q, to, from)
	})
	slices.SortStableFunc(back, func(a, b *part) int { return cmp.Compare(a.Bytes, b.Bytes) })

	movable := func(p *part) bool {
		return !slices.Contains(p.Replicas, to.ID) && to.holds(p, floor) && !w.strainsDisk(p, from, to)
	}
	for _, p := range w.cheapestFirst(from, to, movable) {
		x, ok := w.harmless(exchange{from: from, to: to, p: p}, back)
		if !ok {
			continue
		}
		w.carry(x, Move{Cause: CauseLeaderShare, Broker: from.ID})
		return true
	}
	return false
}

// unbalances reports whether two brokers together would be further out of tolerance in any measure (L2). Unlike worsens, it lets
// one of them get worse: the brokers of a larger rack are all below the mean, and must still be able to share their load.
func (w *work) unbalances(from, to *node, v load) bool {
	for m := range Rate {
		before := math.Hypot(w.excess(m, from.load[m]), w.excess(m, to.load[m]))
		after := math.Hypot(w.excess(m, from.load[m]-v[m]), w.excess(m, to.load[m]+v[m]))
		if after > before {
			return true
		}
	}
	return false
}

// harmless returns x if it worsens no measure, or else x with one of back in return. back is sorted by size.
func (w *work) harmless(x exchange, back []*part) (exchange, bool) {
	v := x.p.load(true)
	if !w.unbalances(x.from, x.to, v) {
		return x, true
	}

	at, _ := slices.BinarySearchFunc(back, x.p.Bytes, func(q *part, size int64) int { return cmp.Compare(q.Bytes, size) })
	for _, q := range back[max(0, at-near):min(len(back), at+near)] {
		if !w.unbalances(x.from, x.to, v.minus(q.load(q.Replicas[0] == x.to.ID))) {
			x.q = q
			return x, true
		}
	}
	return x, false
}
