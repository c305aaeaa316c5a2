package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// spread moves replicas that share a rack though they need not.
func (w *work) spread() {
	needless := w.needlessSharing()
	for _, p := range w.parts {
		if !p.still() || !needless(p.Replicas) {
			continue
		}

		if q := w.toOtherRack(p); q.to != nil {
			q.priority = oneIf(!p.topic.coordinates)
			w.enqueue(q)
		} else if full := w.tooFullForRacks(p); full != nil {
			space := int64(float64(p.Bytes)/(1-max(w.limits.MinFree, fillingBelow))) + 1
			w.plan.Unplaced = append(w.plan.Unplaced, Unplaced{
				Topic: p.Topic, Partition: p.ID.Partition, Cause: CauseRack, Space: space, Rack: full.Rack,
			})
		}
	}
	w.startQueue()
}

// tooFullForRacks returns a broker that would spread p over more racks, given that none has the space. It returns nil if
// the copies under way leave that open, or if p still waits for a repair or drain.
func (w *work) tooFullForRacks(p *part) (full *node) {
	if w.urgency(p.Replicas) != 0 {
		return nil
	}

	pairs := w.shared(p.Replicas)
	for _, n := range w.nodes {
		spreads := func(id kafkaproto.NodeID) bool { return w.shared(replaced(p.Replicas, id, n.ID)) < pairs }
		if !n.takes || slices.Contains(p.Replicas, n.ID) || !slices.ContainsFunc(p.Replicas, spreads) {
			continue
		}
		if w.fit(n, p, w.limits.MinFree) == fitsPerhaps {
			return nil
		}
		full = cmp.Or(full, n)
	}
	return full
}

// needlessSharing returns a test of whether more replicas share a rack than the racks force.
func (w *work) needlessSharing() func(replicas []kafkaproto.NodeID) bool {
	forced := make(map[int]int) // by the number of replicas
	return func(replicas []kafkaproto.NodeID) bool {
		pairs, ok := forced[len(replicas)]
		if !ok {
			pairs = w.forced(len(replicas))
			forced[len(replicas)] = pairs
		}
		return w.shared(replicas) > pairs
	}
}

// toOtherRack returns the move after which the fewest replicas of p share a rack. It takes the replica off the fuller
// broker, so that no copy for balance has to follow, and otherwise rather not off the leader.
func (w *work) toOtherRack(p *part) (best queued) {
	fewest, most := w.shared(p.Replicas), 0.0
	for at, id := range slices.Backward(p.Replicas) {
		from := w.byID[id]
		if from == nil {
			continue
		}

		c := w.bestCandidate(p, p.Replicas, at, func(n *node) fit { return w.fitForRacks(p, from, n) })
		if c.n == nil {
			continue
		}

		to := replaced(p.Replicas, id, c.n.ID)
		pairs, gain := w.shared(to), w.gain(from, c.n, p.load(false))
		if pairs < fewest || (pairs == fewest && best.to != nil && gain > most+least) {
			best = queued{p: p, to: to, move: Move{Cause: CauseRack, Broker: id}, awaitsSpace: c.fit == fitsPerhaps}
			fewest, most = pairs, gain
		}
	}
	return best
}

// fitForRacks lets a broker that has returned become as full as its rack was before. While a part of that rack takes no
// replicas, it would get that part's share too. It then becomes at most as full as its peers, like any other broker.
func (w *work) fitForRacks(p *part, from, to *node) fit {
	absent := func(n *node) bool { return !n.takes && n.rackOf == to.rackOf }
	switch {
	case to.Returned && !slices.ContainsFunc(w.nodes, absent):
		return w.fit(to, p, w.boundedFloor(0))
	case to.holds(p, w.disks.floor(fillingBelow)) && w.leavesRoom(from, to, p.Bytes):
		return fitsAboveFloor
	case to.standing.peersFree < w.limits.MinFree:
		return w.fit(to, p, w.boundedFloor(to.standing.peersFree))
	}
	return fitsNot
}

// forced is how many pairs of so many replicas must share a rack, with the brokers there are.
func (w *work) forced(replicas int) (pairs int) {
	room, used := make(map[string]int), make(map[string]int)
	var racks []string
	for _, n := range w.nodes {
		if n.takes {
			if room[n.rackOf] == 0 {
				racks = append(racks, n.rackOf)
			}
			room[n.rackOf]++
		}
	}
	for range replicas {
		best := ""
		found := false
		for _, r := range racks {
			if room[r] > used[r] && (!found || used[r] < used[best]) {
				best, found = r, true
			}
		}
		if !found {
			break
		}
		pairs += used[best]
		used[best]++
	}
	return pairs
}
