package window

import "github.com/sluicelog/sluice/kafkaproto"

// Key is the hash of a record key. Two keys with the same hash are ordered as one.
type Key uint64

// NoKey marks a record that is not ordered.
const NoKey Key = 0

const (
	// maxPerKey bounds the linked records of one key. A key with more is hot.
	maxPerKey = 256
	// MaxLinked is the value of Stats.Linked at which the caller must stop admitting records.
	MaxLinked = 100_000
)

// keyQueues links the unfinished records of each key in offset order. Only the head of a queue is not blocked.
// The later records of a hot key are blocked without a link, until Relink finds them in the log again.
type keyQueues struct {
	queues  map[Key]keyQueue
	links   map[kafkaproto.Offset]keyLink
	hot     map[Key]kafkaproto.Offset // from here on, the records of the key have no links
	settled []kafkaproto.Offset       // heads whose outcome is not in a checkpoint yet
}

type keyQueue struct {
	tail   kafkaproto.Offset
	length int
}

type keyLink struct {
	key  Key
	next kafkaproto.Offset // 0 at the tail
}

// push adds a record to its key and reports whether it must wait.
func (q *keyQueues) push(key Key, off kafkaproto.Offset) bool {
	if _, hot := q.hot[key]; hot {
		return true
	}
	if q.queues[key].length < maxPerKey {
		return q.link(key, off)
	}
	if q.hot == nil {
		q.hot = make(map[Key]kafkaproto.Offset)
	}
	q.hot[key] = off
	return true
}

// link appends a record to the queue of its key and reports whether it has a predecessor.
func (q *keyQueues) link(key Key, off kafkaproto.Offset) bool {
	if q.queues == nil {
		q.queues, q.links = make(map[Key]keyQueue), make(map[kafkaproto.Offset]keyLink)
	}
	queue, waits := q.queues[key]
	if waits {
		q.links[queue.tail] = keyLink{key, off}
	}
	q.queues[key], q.links[off] = keyQueue{off, queue.length + 1}, keyLink{key: key}
	return waits
}

// pop removes the head of a queue and returns its successor, or 0.
func (q *keyQueues) pop(head kafkaproto.Offset) kafkaproto.Offset {
	link := q.links[head]
	delete(q.links, head)
	if queue := q.queues[link.key]; link.next == 0 {
		delete(q.queues, link.key)
	} else {
		q.queues[link.key] = keyQueue{queue.tail, queue.length - 1}
	}
	if len(q.links) == 0 { // maps do not shrink
		q.queues, q.links = nil, nil
	}
	return link.next
}

// hasRoom reports whether a hot key can take another link. During Relink it can only turn false.
func (q *keyQueues) hasRoom(key Key) bool {
	length := q.queues[key].length
	return length == 0 || length < maxPerKey && len(q.links) < MaxLinked/2
}

// settle notes that records which were not blocked will never be delivered again.
func (q *keyQueues) settle(r Range) {
	for off := r.First; off <= r.Last && len(q.links) > 0; off++ {
		if _, keyed := q.links[off]; keyed {
			q.settled = append(q.settled, off)
		}
	}
}

// unblockAfter makes the next record of head's key available. It passes over records that were discarded or evicted.
func (w *Window) unblockAfter(head kafkaproto.Offset) {
	for head = w.keys.pop(head); head != 0 && !w.unblock(head); {
		head = w.keys.pop(head)
	}
}

func (w *Window) unblock(off kafkaproto.Offset) (wasBlocked bool) {
	w.runs.update(Range{off, off}, func(r run) run {
		if wasBlocked = r.status == blocked; wasBlocked {
			r.status = available
		}
		return r
	})
	return wasBlocked
}

// Starved reports whether a hot key has no linked record left. Its next record is at or after the returned offset.
func (w *Window) Starved() (from kafkaproto.Offset, starved bool) {
	from = lastOffset
	for key, position := range w.keys.hot {
		if w.keys.queues[key].length == 0 {
			from, starved = min(from, position), true
		}
	}
	return from, starved
}

// FirstBlocked returns the first blocked offset of a range.
func (w *Window) FirstBlocked(within Range) (off kafkaproto.Offset, found bool) {
	for r := range w.runs.all(within) {
		if r.status == blocked {
			return r.First, true
		}
	}
	return 0, false
}

// Keyed is the key of the record at an offset.
type Keyed struct {
	Offset kafkaproto.Offset
	Key    Key
}

// Relink continues the hot keys whose positions are in a range. The records ascend, and include every blocked one
// of the range.
func (w *Window) Relink(covered Range, records []Keyed) {
	q := &w.keys
	for _, r := range records {
		position, hot := q.hot[r.Key]
		if _, linked := q.links[r.Offset]; linked || !hot || position < covered.First || position > r.Offset || !q.hasRoom(r.Key) {
			continue
		}
		if _, waits := w.FirstBlocked(Range{r.Offset, r.Offset}); !waits {
			continue
		}
		if q.hot[r.Key] = r.Offset + 1; !q.link(r.Key, r.Offset) {
			w.unblock(r.Offset)
		}
	}
	end := min(covered.Last+1, w.scanned)
	for key, position := range q.hot {
		if position < covered.First || position > end || !q.hasRoom(key) {
			continue
		}
		if q.hot[key] = end; end == w.scanned {
			delete(q.hot, key)
		}
	}
}

// inheritedHolds is the ends of an earlier leader's locks. They are the due times of restored runs, and unlike the
// times from delay headers they must be stored again.
type inheritedHolds struct {
	ends map[int64]struct{}
	last int64
}

func (h *inheritedHolds) add(end int64) {
	if h.ends == nil {
		h.ends = make(map[int64]struct{})
	}
	h.ends[end], h.last = struct{}{}, max(h.last, end)
}

// covers reports whether a run without deliveries waits for such a lock. Other runs store their due times anyway.
func (h *inheritedHolds) covers(r run) bool {
	_, held := h.ends[r.value]
	return held && r.deliveries == 0
}
