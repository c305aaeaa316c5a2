package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// queued is a move whose destination is chosen, and that starts if the limits have room for it. Choosing all destinations
// first keeps the choice independent of which brokers are busy, and holds the disk space for the more urgent moves.
type queued struct {
	p        *part
	from, to []kafkaproto.NodeID
	move     Move
	// priority orders the starts, lower first.
	priority int
	// awaitsSpace means that the destination has the space only if the copies under way need no more.
	awaitsSpace bool
}

// enqueue counts a move in the loads and disks, without starting it.
func (w *work) enqueue(q queued) {
	q.from = q.p.Replicas
	w.reserve(q.p, missing(q.to, q.from), 1)
	w.assign(q.p, q.to)
	q.p.touched = true
	w.queue = append(w.queue, q)
}

func (w *work) reserve(p *part, brokers []kafkaproto.NodeID, sign int64) {
	for _, id := range brokers {
		w.byID[id].Disk.Free -= sign * p.Bytes
		w.byID[id].reserved += sign * p.Bytes
	}
}

// takeQueue returns the queued moves, and takes them out of the loads. Their disk space stays reserved.
func (w *work) takeQueue() []queued {
	all := w.queue
	w.queue = nil
	for _, q := range all {
		w.assign(q.p, q.from)
	}
	return all
}

// dropQueue forgets the queued moves.
func (w *work) dropQueue() {
	for _, q := range w.takeQueue() {
		w.reserve(q.p, missing(q.to, q.from), -1)
		q.p.touched = false
	}
}

// startQueue starts the queued moves that the limits admit, and returns the others. The senders with the most to send and
// the largest partitions come first, because they decide when the last copy ends.
func (w *work) startQueue() (waiting []queued) {
	waiting = w.takeQueue()
	backlog := make(map[kafkaproto.NodeID]int64)
	for _, q := range waiting {
		backlog[q.p.Leader] += q.p.Bytes
	}
	slices.SortStableFunc(waiting, func(a, b queued) int {
		if a.priority != b.priority {
			return cmp.Compare(a.priority, b.priority)
		}
		return cmp.Or(cmp.Compare(backlog[b.p.Leader], backlog[a.p.Leader]), cmp.Compare(b.p.Bytes, a.p.Bytes))
	})

	// A second receiver adds nothing to a sender's rate, so every sender gets its first one before.
	for _, receivers := range slices.Compact([]int{min(w.limits.Peers, 1), w.limits.Peers}) {
		waiting = slices.DeleteFunc(waiting, func(q queued) bool {
			if q.awaitsSpace || !w.admitsWith(q.p, q.to, receivers) {
				return false
			}
			w.reserve(q.p, missing(q.to, q.from), -1)
			w.put(q.p, q.to, q.move)
			return true
		})
	}

	w.allow(len(waiting) == 0, w.moves)
	return waiting
}
