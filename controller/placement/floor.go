package placement

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// These are parts of Limits.MinFree (L11).
const (
	// lowerFloor is the limit for a drain and for the replacement of a lost broker, unless their peers are fuller.
	lowerFloor = 0.5
	// lowestFloor applies to a coordinator's topic, and to a broker that becomes as full as its peers.
	lowestFloor = 0.25
	// stopBelow is the part of its floor at which a copy is stopped. The distance keeps it from starting again.
	stopBelow = 0.5
)

// freeShare is the free part of the space that the broker's replicas can use, if it has so many bytes free and stores more.
// Other files do not count, so that a few replicas can still move on a disk that is nearly full of them. On a file
// system that compresses, the replicas' sizes can add up to more than the disk has.
func (n *node) freeShare(free, more int64) float64 {
	if !n.Disk.known() {
		return 1
	}
	if free <= more {
		return 0
	}
	return float64(free-more) / min(float64(free)+n.load[Bytes], float64(max(n.Disk.Total, free)))
}

// saved estimates how much less than their size new replicas take on a disk that compresses. They may not compress like
// the stored ones, so the estimate starts no copy. It only lets a move wait, rather than count as lacking space.
//
// Example: replicas of 200 GB use 50 GB. Copies of 40 GB are then expected to save 30 GB.
func (n *node) saved(bytes int64) int64 { return int64(n.savedShare * float64(bytes)) }

// expectedFree is the free space after the copies that are planned or under way.
func (n *node) expectedFree() int64 { return n.Disk.Free + n.saved(n.reserved+n.incoming) }

// estimateCompression compares each disk's used space with the size of its replicas that are in sync. It precedes accountMoves.
func (w *work) estimateCompression() {
	stored := make(map[kafkaproto.NodeID]int64)
	for _, p := range w.parts {
		for _, id := range p.InSync {
			stored[id] += p.Bytes
		}
	}

	for _, n := range w.nodes {
		if used := max(n.Disk.Total-n.Disk.Free, 0); n.Disk.known() && used < stored[n.ID] {
			n.savedShare = 1 - float64(used)/float64(stored[n.ID])
		}
	}
}

// keeps reports whether the broker would have at least the share floor free, and not be full.
func (n *node) keeps(floor float64, free, more int64) bool {
	share := n.freeShare(free, more)
	return share > 0 && share >= floor
}

// fit is how well a broker's disk suits a new replica. Lower is better.
type fit int

const (
	fitsAboveFloor fit = iota // Limits.MinFree stays free
	fitsBelowFloor            // the lower floor of this move stays free
	fitsPerhaps               // that is known only when the reassignments under way have ended
	fitsNot
)

// fit rates a broker for a replica that must leave the share floor free. A disk reports the finished part of a copy as
// used, and the plan does not know how large that part is. Nor does it know how well a copy will compress.
func (w *work) fit(n *node, p *part, floor float64) fit {
	switch {
	case n.keeps(max(floor, w.limits.MinFree), n.Disk.Free, p.Bytes):
		return fitsAboveFloor
	case n.keeps(floor, n.Disk.Free, p.Bytes):
		return fitsBelowFloor
	case n.keeps(floor, n.Disk.Free+n.incoming+n.Disk.Freeing+n.saved(n.reserved), p.Bytes):
		return fitsPerhaps
	}
	return fitsNot
}

// boundedFloor returns the share between the lowest floor and Limits.MinFree that is nearest to the given one.
func (w *work) boundedFloor(share float64) float64 {
	return min(max(share, lowestFloor*w.limits.MinFree), w.limits.MinFree)
}

// leavesRoom reports whether an optional move of so many bytes keeps the floor, or else leaves its destination no fuller
// than its source is.
func (w *work) leavesRoom(from, to *node, bytes int64) bool {
	if bytes <= 0 || w.limits.MinFree <= 0 {
		return true
	}
	return to.freeShare(to.Disk.Free, bytes) >= min(w.limits.MinFree, from.freeShare(from.Disk.Free, 0))
}

// revertible reports whether p has a reassignment that replaces brokers by as many others.
func (p *part) revertible() bool {
	return p.Moving && !p.touched && p.Leader >= 0 && len(p.Adding) > 0 && len(p.Adding) == len(p.Removing)
}

// original returns the brokers that p had before its revertible reassignment.
func (p *part) original() []kafkaproto.NodeID {
	replicas := slices.Clone(p.Replicas)
	for at, id := range replicas {
		if added := slices.Index(p.Adding, id); added >= 0 {
			replicas[at] = p.Removing[added]
		}
	}
	return replicas
}

// revert adds the move that takes back p's reassignment. The copies stay in the lanes and disks until they are deleted.
func (w *work) revert(p *part, m Move) {
	w.record(p, p.original(), m)
}
