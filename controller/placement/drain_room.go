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

// repackBelow is the part of Limits.MinFree at which a drain counts as having filled a disk.
const repackBelow = 0.75

func (w *work) draining(id kafkaproto.NodeID) bool {
	n := w.byID[id]
	return n != nil && n.Draining
}

// drainFloor sinks from the lowest floor towards the share at which a copy is stopped, as the disk fills below
// Limits.MinFree. A drain that just fitted thus still ends if the partitions have grown a little.
func (w *work) drainFloor(to *node) float64 {
	return lowestFloor * (stopBelow*w.limits.MinFree + (1-stopBelow)*min(to.standing.free, w.limits.MinFree))
}

// queueWithinRoom queues the evacuations. A drain goes below Limits.MinFree only if all of it fits, because full disks
// are a price that is worth paying only for an empty broker.
func (w *work) queueWithinRoom(all []evacuation) leftovers {
	left := w.queueEvacuations(all, drainFits)
	if w.limits.MinFree <= 0 {
		return left
	}

	// The order of the copies can spoil a tight fit. A drain that has begun to fill a disk therefore tries a denser packing.
	filled := func(n *node) bool { return n.takes && n.standing.free < repackBelow*w.limits.MinFree }
	if left.drainLacksSpace && slices.ContainsFunc(w.nodes, filled) {
		slices.SortStableFunc(all, func(a, b evacuation) int { return cmp.Or(a.compare(b), cmp.Compare(b.p.Bytes, a.p.Bytes)) })
		left = w.queueEvacuations(all, drainFits)
	}

	switch {
	case left.drainLacksSpace:
		return w.queueEvacuations(all, drainFitsNot)
	case !slices.ContainsFunc(w.queue, func(q queued) bool { return q.awaitsSpace && slices.ContainsFunc(q.from, w.draining) }):
		return left
	case w.queueEvacuations(all, drainFitsSurely).drainLacksSpace:
		return w.queueEvacuations(all, drainUndecided)
	}
	return w.queueEvacuations(all, drainFits)
}

// fitForEvacuation rates a broker for the replica that p has on a leaving one.
func (w *work) fitForEvacuation(p *part, replicas []kafkaproto.NodeID, from kafkaproto.NodeID, to *node, room drainRoom) fit {
	floor := w.floor(p, replicas, from, to)
	asRepair := w.fit(to, p, floor)
	if !w.draining(from) || asRepair <= fitsBelowFloor || room == drainFitsNot {
		return asRepair
	}

	asDrain := w.fit(to, p, min(floor, w.drainFloor(to)))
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
