package window

import "github.com/sluicelog/sluice/kafkaproto"

// Key is the hash of a record key. Two keys with the same hash are ordered as one.
type Key uint64

// NoKey marks a record that is not ordered.
const NoKey Key = 0

// keyQueues links the unfinished records of each key in offset order. Only the head of a queue is not blocked.
type keyQueues struct {
	tails   map[Key]kafkaproto.Offset
	links   map[kafkaproto.Offset]keyLink
	settled []kafkaproto.Offset // heads whose outcome is not in a checkpoint yet
}

type keyLink struct {
	key  Key
	next kafkaproto.Offset // 0 at the tail
}

// push appends a record to the queue of its key and reports whether it has a predecessor.
func (q *keyQueues) push(key Key, off kafkaproto.Offset) bool {
	if q.tails == nil {
		q.tails, q.links = make(map[Key]kafkaproto.Offset), make(map[kafkaproto.Offset]keyLink)
	}
	tail, waits := q.tails[key]
	if waits {
		q.links[tail] = keyLink{key, off}
	}
	q.tails[key], q.links[off] = off, keyLink{key: key}
	return waits
}

// pop removes the head of a queue and returns its successor, or 0.
func (q *keyQueues) pop(head kafkaproto.Offset) kafkaproto.Offset {
	link := q.links[head]
	delete(q.links, head)
	if link.next == 0 {
		delete(q.tails, link.key)
	}
	if len(q.links) == 0 { // maps do not shrink
		q.tails, q.links = nil, nil
	}
	return link.next
}

// settle notes that records which were not blocked will never be delivered again.
func (q *keyQueues) settle(r Range) {
	for off := r.First; off <= r.Last && len(q.links) > 0; off++ {
		if _, keyed := q.links[off]; keyed {
			q.settled = append(q.settled, off)
		}
	}
}

// unblockAfter makes the next record of head's key available. It passes over records that were discarded.
func (w *Window) unblockAfter(head kafkaproto.Offset) {
	for found := false; !found; {
		if head = w.keys.pop(head); head == 0 {
			return
		}
		w.runs.update(Range{head, head}, func(r run) run {
			r.status, found = available, true
			return r
		})
	}
}
