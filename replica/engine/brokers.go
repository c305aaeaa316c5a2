package engine

import (
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
)

// brokers is what package liveness has reported about the other brokers.
type brokers struct {
	mu       sync.Mutex
	up       map[kafkaproto.NodeID]bool
	full     map[kafkaproto.NodeID]bool // whose disk has no room for records
	stalled  map[kafkaproto.NodeID]bool // down because of their disks
	refusing []kafkaproto.NodeID        // which may serve no ordinary client
	sessions map[kafkaproto.NodeID]uint64
	table    LeaderTable
}

// lives tells whether the broker is known to live.
func (e *Engine) lives(n kafkaproto.NodeID) bool {
	if n == e.self {
		return true
	}
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	return e.brokers.up[n]
}

// isDead tells whether the broker is known to be dead, which is more than not known to live.
func (e *Engine) isDead(n kafkaproto.NodeID) bool {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	up, known := e.brokers.up[n]
	return known && !up
}

// BrokerUp tells that a broker lives.
func (e *Engine) BrokerUp(n kafkaproto.NodeID) {
	if e.isDead(n) {
		e.rejoining.begin(n)
	}
	if n != e.self {
		e.admitter.hasPeers.Store(true)
	}
	e.setUp(n, true)
}

// BrokerDown tells that a broker is dead, or cannot be reached. What is to be done about it, and how
// fast, is said by Campaign and Wake.
func (e *Engine) BrokerDown(n kafkaproto.NodeID) {
	e.setUp(n, false)
	e.wakePairs(n)
}

func (e *Engine) setUp(n kafkaproto.NodeID, up bool) {
	e.brokers.mu.Lock()
	defer e.brokers.mu.Unlock()
	if e.brokers.up == nil {
		e.brokers.up = make(map[kafkaproto.NodeID]bool)
		e.brokers.sessions = make(map[kafkaproto.NodeID]uint64)
	}
	if up {
		e.brokers.sessions[n]++
		delete(e.brokers.stalled, n)
	}
	e.brokers.up[n] = up
}
