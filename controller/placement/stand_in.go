package placement

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// standInSlack is how much more than its peers a lost broker can have stored, because balancing tolerates that much.
const standInSlack = 1.1

// standing compares a broker's disk with those of its peers before the plan. It recognizes the replacement of a lost
// broker without a history, so a new controller continues what the previous one began (L11).
type standing struct {
	free      float64 // its own free share
	peersFree float64 // the median of the others' free shares
	// peersStore is the median of the bytes that the others store. It is unknown, like peersFree, unless hasPeers.
	peersStore float64
	hasPeers   bool
}

// compareWithPeers sets the standing of the brokers that take replicas.
func (w *work) compareWithPeers() {
	var known []*node
	for _, n := range w.nodes {
		n.standing = standing{free: n.freeShare(n.reportedFree, 0), peersFree: 1}
		if n.takes && n.Disk.known() {
			known = append(known, n)
		}
	}
	if len(known) < 2 {
		return
	}

	var free, stored []float64
	for _, n := range known {
		free, stored = append(free, n.standing.free), append(stored, n.load[Bytes])
	}
	slices.Sort(free)
	slices.Sort(stored)

	for _, n := range known {
		// Both choices are the stricter one. Otherwise one full broker of three would let a repair fill the other two.
		_, n.standing.peersFree = mediansWithout(free, n.standing.free)
		n.standing.peersStore, _ = mediansWithout(stored, n.load[Bytes])
		n.standing.hasPeers = true
	}
}

// mediansWithout leaves out one of the sorted values, and returns the two middle ones of the rest, which may be the same.
func mediansWithout(sorted []float64, own float64) (lower, upper float64) {
	other := func(at int) float64 { return sorted[at+oneIf(own <= sorted[at])] }
	return other((len(sorted) - 2) / 2), other((len(sorted) - 1) / 2)
}

// standsIn finds the lost brokers whose remaining replicas would leave n about as full as its peers. A survivor has its
// own share already, and would end with two.
func (ev *evacuator) standsIn(n *node) map[kafkaproto.NodeID]float64 {
	if !n.standing.hasPeers || n.Returned { // The other brokers of a returned one's rack may return too.
		return nil
	}

	floors := make(map[kafkaproto.NodeID]float64)
	for _, lost := range ev.nodes {
		smaller := standInSlack*float64(n.Disk.Total) < float64(lost.Disk.Total) // A new controller does not know that disk.
		if !lost.lost || smaller {
			continue
		}

		floor := 1 - standInSlack*(1-n.standing.peersFree)
		hasChoice := func(p *part) bool { return len(p.Replicas) < ev.takers }
		if len(lost.on) > 0 && n.load[Bytes]+lost.load[Bytes] <= standInSlack*n.standing.peersStore && !slices.ContainsFunc(lost.on, hasChoice) {
			floor = 0 // The peers may have larger disks, but they have these partitions already.
		}

		// A survivor can pass these tests near the end of a repair, so they never justify a nearly full disk.
		floor = ev.boundedFloor(max(floor, lowerFloor*ev.limits.MinFree))

		misfits := func(p *part) bool { return slices.Contains(p.Replicas, n.ID) || !ev.keepsRacks(p.Replicas, lost.ID, n) }
		if n.keeps(floor, n.reportedFree, int64(lost.load[Bytes])) && !slices.ContainsFunc(lost.on, misfits) {
			floors[lost.ID] = floor
		}
	}
	return floors
}

// repairFloor is the free share that a broker keeps when it gets a lost broker's replica. The survivors of a lost rack
// keep the whole floor, however full their peers are.
func (ev *evacuator) repairFloor(replicas []kafkaproto.NodeID, lost kafkaproto.NodeID, to *node) float64 {
	floor := ev.boundedFloor(to.standing.peersFree)
	if asStandIn, ok := ev.standIns[to.index][lost]; ok {
		floor = min(floor, asStandIn)
	}
	if floor < ev.limits.MinFree && !ev.keepsRacks(replicas, lost, to) {
		floor = ev.limits.MinFree
	}
	return floor
}

// keepsRacks reports whether no more of the other replicas are in the rack of to than in that of from.
func (ev *evacuator) keepsRacks(replicas []kafkaproto.NodeID, from kafkaproto.NodeID, to *node) bool {
	source, more := ev.byID[from], 0
	for _, id := range replicas {
		if n := ev.byID[id]; n != nil && n != source && n != to {
			more += oneIf(n.rackOf == to.rackOf) - oneIf(source != nil && n.rackOf == source.rackOf)
		}
	}
	return more <= 0
}
