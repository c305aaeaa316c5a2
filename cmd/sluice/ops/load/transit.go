package load

import (
	"sync"
	"time"
)

// route is a producer and a partition. Its records are consumed in the order in which they were sent.
type route struct {
	producer  int64
	partition int32
}

// noPartition is in the route of a record that is not acknowledged yet.
const noPartition = -1

// transit follows each record of an end-to-end load until it is consumed. A record's stamp is its send time since the start
// of the load, and identifies it. A transit is safe for concurrent use.
type transit struct {
	mu         sync.Mutex
	lastStamp  time.Duration
	unconsumed map[time.Duration]route
	newest     map[route]time.Duration // the highest stamp that was consumed
	consumed   int64
	repeated   int64
}

func newTransit() *transit {
	return &transit{unconsumed: make(map[time.Duration]route), newest: make(map[route]time.Duration)}
}

// send returns the stamp of a new record.
func (t *transit) send(producer int64, now time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lastStamp = max(now, t.lastStamp+1)
	t.unconsumed[t.lastStamp] = route{producer: producer, partition: noPartition}
	return t.lastStamp
}

// acknowledge notes a record's partition. The consumer may have been faster.
func (t *transit) acknowledge(stamp time.Duration, partition int32) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if r, found := t.unconsumed[stamp]; found {
		r.partition = partition
		t.unconsumed[stamp] = r
	}
}

// consume reports whether a record has arrived for the first time.
func (t *transit) consume(stamp time.Duration, partition int32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	r, found := t.unconsumed[stamp]
	if !found {
		t.repeated++
		return false
	}

	delete(t.unconsumed, stamp)
	t.consumed++
	r.partition = partition
	t.newest[r] = max(t.newest[r], stamp)
	return true
}

// passed reports whether the consumer has read a later record of the same route. The caller holds the lock.
func (t *transit) passed(stamp time.Duration, r route) bool { return stamp < t.newest[r] }

// complete reports whether the consumer has read n records, and has passed each of the first n that it lacks.
func (t *transit) complete(n int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.consumed+t.repeated < n || t.consumed+int64(len(t.unconsumed)) < n {
		return false
	}
	for stamp, r := range t.unconsumed {
		if !t.passed(stamp, r) {
			return false
		}
	}
	return true
}

// addTo adds the outstanding, missing and repeated records to a result.
func (t *transit) addTo(result *Result, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	result.Repeated += t.repeated
	for stamp, r := range t.unconsumed {
		if t.passed(stamp, r) {
			result.Missing++
		} else {
			result.addOutstanding(1, now-stamp)
		}
	}
}
