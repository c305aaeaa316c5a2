package engine

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// distances holds the round trips to other brokers. An unknown one is zero, so that the waits for near brokers apply.
type distances struct {
	mu sync.Mutex
	to map[kafkaproto.NodeID]time.Duration
}

// BrokerRoundTrip reports the network's round trip to another broker, or zero if it is unknown.
func (e *Engine) BrokerRoundTrip(n kafkaproto.NodeID, roundTrip time.Duration) {
	d := &e.distances
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.to == nil {
		d.to = make(map[kafkaproto.NodeID]time.Duration)
	}
	d.to[n] = roundTrip
}

func (d *distances) of(n kafkaproto.NodeID) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.to[n]
}

// nearest returns the shortest round trip that is known, or zero.
func (d *distances) nearest() (roundTrip time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, to := range d.to {
		if to > 0 && (roundTrip == 0 || to < roundTrip) {
			roundTrip = to
		}
	}
	return roundTrip
}

// LongestRoundTrip returns the longest round trip that BrokerRoundTrip has reported for any broker, or zero.
func (e *Engine) LongestRoundTrip() (roundTrip time.Duration) {
	d := &e.distances
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, to := range d.to {
		roundTrip = max(roundTrip, to)
	}
	return roundTrip
}

// ticksOf rounds a round trip up to ticks. One between zones is negligible beside a tick, and counts as none.
func ticksOf(roundTrip time.Duration) int {
	if roundTrip < tickEvery/20 {
		return 0
	}
	return int((roundTrip + tickEvery - 1) / tickEvery)
}

// commitPoint is what a leader had committed at a tick.
type commitPoint struct {
	index uint64
	end   kafkaproto.Offset
}

// commitHistory holds a leader's last commit points, the newest first. It covers a round trip of 500 ms.
type commitHistory [6]commitPoint

func (h *commitHistory) add(p commitPoint) {
	copy(h[1:], h[:])
	h[0] = p
}

func (h *commitHistory) reset(p commitPoint) {
	for i := range h {
		h[i] = p
	}
}

// reaches reports whether the entries up to index are known to hold all records before off.
func (h *commitHistory) reaches(index uint64, off kafkaproto.Offset) bool {
	return off <= h.endAt(index)
}

// endAt returns the offset before which the entries up to index are known to hold all records, or -1.
func (h *commitHistory) endAt(index uint64) kafkaproto.Offset {
	for _, p := range h {
		if p.index <= index {
			return p.end
		}
	}
	return -1
}

// dueFrom returns the index that a replica has acknowledged if it keeps up: what was committed a tick and a round trip
// ago. Under load, a near majority commits every entry before a distant replica can respond. The caller holds mu and leads.
func (r *replicated) dueFrom(id uint64) uint64 {
	ago := ticksOf(r.e.distances.of(r.nodes[id]))
	due := r.commits[min(ago, len(r.commits)-1)].index
	if r.detours != nil {
		return r.excuseDetour(id, due)
	}
	return due
}
