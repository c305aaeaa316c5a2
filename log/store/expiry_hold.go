package store

import (
	"math"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
)

// expiryHolds maps the owner of each hold to the offset below which it allows deletion.
type expiryHolds struct {
	mu      sync.Mutex
	allowed map[string]kafkaproto.Offset
}

// HoldExpiry lets the time and size limits delete only below an offset, which is 0 or a result of HeldExpiry. It
// replaces the owner's earlier hold. Holds are ignored while the disk is low on space, and do not restrain DeleteRecords.
func (l *Log) HoldExpiry(owner string, below kafkaproto.Offset) {
	l.holds.mu.Lock()
	defer l.holds.mu.Unlock()
	if l.holds.allowed == nil {
		l.holds.allowed = make(map[string]kafkaproto.Offset)
	}
	l.holds.allowed[owner] = below
}

// HeldExpiry returns the offset below which the limits would delete now, or 0 if the owner's hold keeps nothing back.
func (l *Log) HeldExpiry(owner string) kafkaproto.Offset {
	due, _ := l.startDue(l.store.nowMs())
	l.holds.mu.Lock()
	defer l.holds.mu.Unlock()
	if due <= max(l.holds.allowed[owner], l.StartOffset()) {
		return 0
	}
	return due
}

// ReleaseExpiry ends the owner's hold.
func (l *Log) ReleaseExpiry(owner string) {
	l.holds.mu.Lock()
	defer l.holds.mu.Unlock()
	delete(l.holds.allowed, owner)
}

// mayExpire returns the offset below which all holds allow deletion.
func (l *Log) mayExpire() kafkaproto.Offset {
	below := kafkaproto.Offset(math.MaxInt64)
	if pending := l.store.o.HoldsPending; pending != nil && pending() {
		below = 0
	}
	l.holds.mu.Lock()
	for _, allowed := range l.holds.allowed {
		below = min(below, allowed)
	}
	l.holds.mu.Unlock()
	if below != math.MaxInt64 && l.store.LowOnSpace() {
		return math.MaxInt64
	}
	return below
}
