package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// drainRoom is how far the drains may fill a disk. All draining brokers count as one drain, because they compete for the
// same space. Replicas that stay for another reason than space do not count (L11).
type drainRoom int

const (
	drainFits       drainRoom = iota // to the drain's floor
	drainFitsSurely                  // the same, as if no byte of the copies under way had arrived
	drainUndecided                   // to Limits.MinFree, and the rest waits for the copies under way
	drainFitsNot                     // to Limits.MinFree
)

const (
	// repackBelow is the part of Limits.MinFree at which a drain counts as having filled a disk.
	repackBelow = 0.75
	// drainMargin is the part of the space between Limits.MinFree and lowerFloor that a drain keeps for growth while it runs.
	drainMargin = 0.2
)

func (ev *evacuator) draining(id kafkaproto.NodeID) bool {
	n := ev.byID[id]
	return n != nil && n.Draining
}

// drainFloor is the free share that a drain leaves on a disk that has the share free now. It sinks to lowerFloor as the
// disk fills. A drain that just fitted thus still ends if the partitions have grown a little.
func (ev *evacuator) drainFloor(free float64) float64 {
	limit := lowerFloor * ev.limits.MinFree
	return limit + drainMargin*max(min(free, ev.limits.MinFree)-limit, 0)
}

// queueWithinRoom queues the evacuations. A drain goes below Limits.MinFree only if all of it then fits, and only if
// it would otherwise not end or not keep the racks. Full disks are too high a price for a part of either.
func (ev *evacuator) queueWithinRoom(all []evacuation) leftovers {
	left := ev.queueEvacuations(all, drainFits)
	if ev.limits.MinFree <= 0 {
		return left
	}

	if !left.drainLacksSpace && ev.drainCrowds() && ev.sharesRacks() {
		if roomy := ev.queueEvacuations(all, drainFitsNot); !roomy.drainLacksSpace {
			return roomy
		}
		left = ev.queueEvacuations(all, drainFits)
	}

	// The order of the copies can spoil a tight fit. A drain that has begun to fill a disk therefore tries a denser packing.
	filled := func(n *node) bool { return n.takes && n.standing.free < repackBelow*ev.limits.MinFree }
	if left.drainLacksSpace && slices.ContainsFunc(ev.nodes, filled) {
		slices.SortStableFunc(all, func(a, b evacuation) int { return cmp.Or(a.compare(b), cmp.Compare(b.p.Bytes, a.p.Bytes)) })
		left = ev.queueEvacuations(all, drainFits)
	}

	switch {
	case left.drainLacksSpace:
		return ev.queueEvacuations(all, drainFitsNot)
	case !slices.ContainsFunc(ev.queue, func(q queued) bool { return q.awaitsSpace && slices.ContainsFunc(q.from, ev.draining) }):
		return left
	case ev.queueEvacuations(all, drainFitsSurely).drainLacksSpace:
		return ev.queueEvacuations(all, drainUndecided)
	}
	return ev.queueEvacuations(all, drainFits)
}

// drainCrowds reports whether a queued drain leaves its destination less than Limits.MinFree.
func (ev *evacuator) drainCrowds() bool {
	crowded := func(id kafkaproto.NodeID) bool {
		n := ev.byID[id]
		return !n.keeps(ev.limits.MinFree, n.expectedFree(), 0)
	}
	return slices.ContainsFunc(ev.queue, func(q queued) bool {
		return slices.ContainsFunc(q.from, ev.draining) && slices.ContainsFunc(missing(q.to, q.from), crowded)
	})
}

// sharesRacks reports whether a partition has more replicas in one rack than the racks force. Those that have moved count
// too, so that every plan of a drain decides alike.
func (ev *evacuator) sharesRacks() bool {
	needless := ev.needlessSharing()
	return slices.ContainsFunc(ev.parts, func(p *part) bool { return needless(p.Replicas) })
}

// fitForEvacuation rates a broker for the replica that p has on a leaving one.
func (ev *evacuator) fitForEvacuation(p *part, replicas []kafkaproto.NodeID, from kafkaproto.NodeID, to *node, room drainRoom) fit {
	floor := ev.floor(p, replicas, from, to)
	asRepair := ev.fit(to, p, floor)
	if !ev.draining(from) || asRepair <= fitsBelowFloor || room == drainFitsNot {
		return asRepair
	}

	asDrain := ev.fit(to, p, min(floor, ev.drainFloor(to.standing.free), ev.repairFloor(replicas, from, to)))
	switch room {
	case drainFitsSurely:
		if asDrain == fitsPerhaps {
			return fitsNot
		}
	case drainUndecided:
		return max(asDrain, fitsPerhaps)
	case drainFits, drainFitsNot:
	}
	return asDrain
}
