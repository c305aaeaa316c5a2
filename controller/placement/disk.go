package placement

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Disk is the space that a broker has for records, in bytes, without its reserve. The zero Disk is unknown.
type Disk struct {
	Total int64
	Free  int64 // negative if the reserve is in use
	// Freeing is taken by replicas that have left the broker, and will be free soon.
	Freeing int64
}

// DiskOf converts the size and the available bytes of a file system.
func DiskOf(capacity, available, reserve int64) Disk {
	return Disk{Total: max(capacity-reserve, 1), Free: available - reserve}
}

// The watermarks are shares of free space. Their distance keeps a disk that has shed replicas from getting them back.
const (
	shedBelow    = 0.1 // replicas leave, until fillingBelow is free
	fillingBelow = 0.2 // no new replicas
	balanceAbove = 0.3 // what a move for balance must leave free
	// alike is a difference of free shares that counts as none. Brokers that all fill up together are treated as before.
	alike = 0.02
	// maxScale caps the size that the shares refer to, so that a large disk is not left with terabytes unused.
	maxScale = 1 << 40
)

func (d Disk) known() bool { return d.Total > 0 }

// Takes reports whether a share of the disk stays free after more bytes are added. An unknown disk takes everything.
func (d Disk) Takes(more int64, share float64) bool { return d.room(more) >= share }

func (d Disk) scale() float64 { return float64(min(d.Total, maxScale)) }

// room is the free share after more bytes are stored.
func (d Disk) room(more int64) float64 {
	if !d.known() {
		return math.Inf(1)
	}
	return float64(d.Free-more) / d.scale()
}

// Pressure is 0 for a disk with free space, 1 if it gets no new replicas and 2 if it sheds them.
func (d Disk) Pressure() int {
	switch room := d.room(0); {
	case room < shedBelow:
		return 2
	case room < fillingBelow:
		return 1
	}
	return 0
}

// disks compares the known disks of the brokers that take replicas.
type disks struct {
	best    float64 // the largest free share
	uniform bool    // all have the same size and about the same free space
}

func compareDisks(brokers []Broker) disks {
	all, worst, total := disks{best: math.Inf(-1), uniform: true}, math.Inf(1), int64(0)
	for _, b := range brokers {
		if b.tier() == 0 && b.Disk.known() {
			all.best, worst = max(all.best, b.Disk.room(0)), min(worst, b.Disk.room(0))
			total = cmp.Or(total, b.Disk.Total)
			all.uniform = all.uniform && b.Disk.Total == total
		}
	}
	all.uniform = all.uniform && all.best-worst <= alike
	return all
}

// pressure is that of d if another disk is clearly emptier, and otherwise 0.
func (all disks) pressure(d Disk) int {
	if d.room(0) >= all.best-alike && (d.Free > 0 || all.best <= 0) {
		return 0
	}
	return d.Pressure()
}

// floor is the free share that an optional move must leave at its destination: wanted, if any disk has that much.
func (all disks) floor(wanted float64) float64 {
	if all.uniform {
		return min(wanted, all.best-alike)
	}
	return max(min(wanted, all.best-alike), shedBelow)
}

// holds reports whether the broker can take a replica and keep the share floor free.
func (n *node) holds(p *part, floor float64) bool {
	room := n.Disk.room(p.Bytes)
	return room > 0 && room >= floor
}

// saturationPatience is how long replicas stay on a saturated disk. A longer saturation is a lack of capacity, not a
// bulk load, and only moving replicas away ends it.
const saturationPatience = 30 * time.Minute

// strainsDisk reports whether moving a replica would involve a saturated disk. The leader sends the copy.
func (w *work) strainsDisk(p *part, from, to *node) bool {
	return to.Saturated > 0 || from.spared() || w.byID[p.Leader].spared()
}

// spared reports whether no copy for balance may leave the broker, which may be nil.
func (n *node) spared() bool { return n != nil && n.Saturated > 0 && n.Saturated < saturationPatience }

// accountMoves applies the reassignments under way to the disks. A broker that is being copied to sheds nothing for
// that reason alone, because a part of the copy is counted twice.
func (w *work) accountMoves() {
	for _, n := range w.nodes {
		n.reportedFree = n.Disk.Free + n.Disk.Freeing
	}
	for _, p := range w.parts {
		for _, id := range p.Removing {
			if n := w.byID[id]; n != nil {
				n.Disk.Freeing += p.Bytes
			}
		}
	}
	for _, n := range w.nodes {
		if n.takes && n.Disk.room(-n.Disk.Freeing) < shedBelow {
			n.surplus = int64(fillingBelow*n.Disk.scale()) - n.Disk.Free - n.Disk.Freeing
		}
	}
	for _, p := range w.parts {
		for _, id := range slices.Concat(p.Adding, p.Rebuilding) {
			if n := w.byID[id]; n != nil {
				n.Disk.Free -= p.Bytes
				n.incoming += p.Bytes
			}
		}
	}
}

// shed moves replicas off nearly full brokers, the fullest first.
func (w *work) shed() {
	full := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.surplus <= 0 })
	slices.SortStableFunc(full, func(a, b *node) int { return cmp.Compare(a.Disk.room(0), b.Disk.room(0)) })
	for _, n := range full {
		w.redirect(n)
		relieved := false
		for n.surplus > 0 {
			p, to := w.toShed(n)
			if p == nil {
				break
			}

			relieved = true
			next := replaced(p.Replicas, n.ID, to.ID)
			if !w.fits(p, next) {
				break
			}
			w.put(p, next, Move{Cause: CauseSpace, Broker: n.ID})
			n.surplus -= p.Bytes
		}
		if !relieved && !w.disks.uniform {
			w.hold(Held{Why: WhyNoSpace, Broker: n.ID, Partitions: len(n.on)})
			w.shedLeaders(n)
		}
	}
}

// redirect sends elsewhere the replicas that are being copied to n. Those reassignments may never finish, and they
// count against the limits already. The balancer's own moves for balance are taken back if no other broker has room.
func (w *work) redirect(n *node) {
	for _, p := range slices.Clone(n.on) {
		if p.touched || !p.Moving || p.Leader < 0 || !slices.Contains(p.Adding, n.ID) {
			continue
		}
		if to := w.refuge(p, n); to != nil {
			w.put(p, replaced(p.Replicas, n.ID, to.ID), Move{Cause: CauseSpace, Broker: n.ID})
		} else if p.Automatic && p.revertible() && w.urgency(p.Removing) == 0 && w.endangers(p, n) {
			w.revert(p, Move{Cause: CauseStopped, Broker: n.ID})
		}
	}
}

// endangers reports whether an optional copy to a shedding broker is one that no plan would start again.
func (w *work) endangers(p *part, n *node) bool {
	if w.shared(p.Replicas) < w.shared(p.original()) {
		return !n.keeps(stopBelow*lowestFloor*w.limits.MinFree, n.reportedFree, 0)
	}
	return !w.disks.uniform || n.reportedFree <= 0
}

// toShed chooses the smallest replica that frees enough, or else the largest, of those that another broker can take.
func (w *work) toShed(n *node) (best *part, to *node) {
	for _, p := range n.on {
		if !p.still() || p.Bytes == 0 {
			continue
		}
		if best != nil && (best.Bytes < n.surplus && p.Bytes <= best.Bytes ||
			best.Bytes >= n.surplus && (p.Bytes < n.surplus || p.Bytes >= best.Bytes)) {
			continue
		}
		if other := w.refuge(p, n); other != nil {
			best, to = p, other
		}
	}
	return best, to
}

// refuge finds a broker for p's replica on from. It must be known not to be filling afterwards.
func (w *work) refuge(p *part, from *node) *node {
	return w.replacement(p, p.Replicas, slices.Index(p.Replicas, from.ID), func(n *node) bool {
		return n.Disk.known() && n.holds(p, fillingBelow) && w.racksAllow(p, from, n) && !w.tradesRacks(p, from, n)
	})
}

// tradesRacks reports whether a move would give up p's only replica in one rack for another rack, while two replicas share
// a third. One of those two should move instead, because the first rack may be too full to get its replica back.
func (w *work) tradesRacks(p *part, from, to *node) bool {
	besideSource := func(id kafkaproto.NodeID) bool {
		return id != from.ID && w.byID[id] != nil && w.byID[id].rackOf == from.rackOf
	}
	return from.rackOf != to.rackOf && w.shared(p.Replicas) > 0 && !slices.ContainsFunc(p.Replicas, besideSource)
}

// shedLeaders gives the partitions of a broker that cannot shed replicas another preferred leader, so that producers
// are not rejected when its disk is full.
func (w *work) shedLeaders(n *node) {
	for _, p := range slices.Clone(n.on) {
		if !p.still() || p.Replicas[0] != n.ID {
			continue
		}
		var best *node
		for _, id := range p.Replicas[1:] {
			if w.rank(p, id) > w.rank(p, n.ID) { // L6; the leader itself makes way once its disk is full
				continue
			}
			if o := w.byID[id]; o != nil && o.takes && o.Disk.Pressure() == 0 && (best == nil || w.compareLeaders(p, o, best) < 0) {
				best = o
			}
		}
		if best == nil {
			continue
		}
		if !w.fitsReorders(1) {
			return
		}
		w.put(p, ledBy(p.Replicas, best.ID), Move{Cause: CauseSpace, Broker: n.ID})
	}
}

// ledBy returns the replicas with one of them swapped to the front.
func ledBy(replicas []kafkaproto.NodeID, leader kafkaproto.NodeID) []kafkaproto.NodeID {
	to := slices.Clone(replicas)
	at := slices.Index(to, leader)
	to[0], to[at] = to[at], to[0]
	return to
}
