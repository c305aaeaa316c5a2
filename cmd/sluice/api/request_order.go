package api

import (
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// ordering is a class of requests. It decides which requests of a connection may overlap; see footprint.follows.
type ordering int8

const (
	// exclusive overlaps with nothing, as every request does in Kafka.
	exclusive ordering = iota
	// pipelined follows only administrative changes.
	pipelined
	// readsMetadata is pipelined, and shows metadata or begins a client's use of it, so it waits in catchUp. Produce, Fetch and
	// heartbeats are left out, so that no change delays them.
	readsMetadata
	// writesPartitions is handed to its partitions in order, and is visible once it has committed.
	writesPartitions
	// writesInTransaction is such a write that also depends on its transaction.
	writesInTransaction
	// readsPartitions shows the results of writes and transactions.
	readsPartitions
	// ofGroup is handed to the group coordinator in order.
	ofGroup
	// ofTransaction may wait in its coordinator, take several steps or be repeated by the broker.
	ofTransaction
	// sameKeyOnly overlaps only with its own API. The controller executes those in order, and commits them together.
	sameKeyOnly
)

// footprint is what a request's place in the order depends on.
type footprint struct {
	ordering    ordering
	counted     bool // later requests may have to wait for it
	key         int16
	transaction string // the transactional id of a request that affects nothing else, or ""
}

func footprintOf(r *Request) footprint {
	f := r.row.footprintOf(r.Body)
	if f.ordering == ofGroup && !r.broker.Groups.IsReady() {
		f.ordering = exclusive // It may have to create the offsets topic before it reaches the coordinator.
		f.counted = true
	}
	return f
}

// follows reports whether a request must wait for the response to an earlier one.
func (f footprint) follows(earlier footprint) bool {
	switch earlier.ordering {
	case exclusive:
		return true
	case sameKeyOnly:
		return f.key != earlier.key
	}

	switch f.ordering {
	case exclusive, sameKeyOnly:
		return true
	case writesPartitions:
		return earlier.ordering == readsPartitions
	case writesInTransaction:
		return earlier.ordering == readsPartitions || earlier.ordering == ofTransaction
	case readsPartitions:
		return earlier.ordering == writesPartitions || earlier.ordering == writesInTransaction || earlier.ordering == ofTransaction
	case ofGroup:
		return earlier.ordering == ofTransaction
	case ofTransaction: // A transactional batch is in its log before the reader goes on.
		related := f.transaction == earlier.transaction || f.transaction == "" || earlier.transaction == ""
		return (earlier.ordering == ofTransaction && related) || earlier.ordering == readsPartitions
	default:
		return false
	}
}

// requestOrder makes a connection's requests take effect in the order sent. Responses leave in that order anyway, so a wait
// delays a response only by the request's own work.
type requestOrder struct {
	mu         sync.Mutex
	unanswered []footprintCount
	next       footprint // of the request that the reader holds back
	turn       *outcome  // is set when next may go on; nil unless the reader waits
}

// footprintCount lets a deep pipeline of equal requests cost one comparison.
type footprintCount struct {
	footprint
	n int
}

// admit blocks the reader until a decoded request may take effect. If it returns false, it has closed the connection.
func (o *requestOrder) admit(r *Request) bool {
	f := footprintOf(r)
	for turn := o.begin(f); turn != nil; turn = o.begin(f) {
		stop := r.whenFrameIsNeeded(func() { turn.set(memory.ErrFull) })
		open := r.block(turn.done)
		stop()

		if !open {
			r.Close("")
			return false
		}
		if turn.err != nil { // After an error response, the next request could overtake this one.
			r.broker.refuseWithRemedy(r, "the request is waiting for an earlier one, and other clients need its memory",
				"raise queued.max.request.bytes")
			return false
		}
	}

	r.footprint = f
	return true
}

// begin counts a request as unanswered, or returns what it must wait for first.
func (o *requestOrder) begin(f footprint) *outcome {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.holdsBack(f) {
		o.next = f
		o.turn = newOutcome()
		return o.turn
	}

	if i := o.index(f); i >= 0 {
		o.unanswered[i].n++
	} else if f.counted {
		o.unanswered = append(o.unanswered, footprintCount{footprint: f, n: 1})
	}
	return nil
}

// end is called with the response to a request that begin has counted.
func (o *requestOrder) end(f footprint) {
	o.mu.Lock()
	defer o.mu.Unlock()
	i := o.index(f)
	o.unanswered[i].n--
	if o.unanswered[i].n > 0 {
		return
	}

	o.unanswered = slices.Delete(o.unanswered, i, i+1)
	if o.turn != nil && !o.holdsBack(o.next) {
		o.turn.set(nil)
		o.turn = nil
	}
}

func (o *requestOrder) holdsBack(f footprint) bool {
	return slices.ContainsFunc(o.unanswered, func(c footprintCount) bool { return f.follows(c.footprint) })
}

func (o *requestOrder) index(f footprint) int {
	return slices.IndexFunc(o.unanswered, func(c footprintCount) bool { return c.footprint == f })
}
