package admission

import "time"

const (
	// Quantum is the size of the smallest ticket. Each writer can have that much outside the windows.
	Quantum = 4 << 10
	// relaxedQuantum is the size of the smallest ticket for relaxed logs. It is large, because each starts a sync.
	relaxedQuantum = 1 << 20
	// relaxedBurst is the time within which a writer must reach it. Slower writers are cheaper with the periodic sync.
	relaxedBurst = 250 * time.Millisecond
	// batchOverhead is what a batch costs beside its bytes, in Raft, the indexes and the write-ahead log.
	batchOverhead = 256
)

// Meter spares a writer's small batches the machine and its lock. They pass freely until they add up to a Quantum, and
// the last one takes a ticket for all. The zero value is ready, and only the writer uses it.
type Meter struct {
	owed      int64
	relaxed   burst
	calm      bool // it has written since its last wait
	calmSince time.Duration
}

// burst is what a writer has added to relaxed logs without a ticket.
type burst struct {
	since time.Duration
	bytes int64
}

// Add counts a batch, and returns the size of the ticket that it needs, or 0.
func (m *Meter) Add(size int) int64 {
	m.owed += int64(size) + batchOverhead
	if m.owed < Quantum {
		return 0
	}

	owed := m.owed
	m.owed = 0
	return owed
}

// Owe adds bytes to the next ticket.
func (m *Meter) Owe(bytes int) { m.owed += int64(bytes) }

// AddRelaxed takes a result of Add for a relaxed log, and returns the size of the ticket that it needs, or 0.
func (m *Meter) AddRelaxed(now time.Duration, size int64) int64 {
	r := &m.relaxed
	if r.bytes == 0 || now-r.since > relaxedBurst {
		*r = burst{since: now}
	}

	r.bytes += size
	if r.bytes < relaxedQuantum {
		return 0
	}

	owed := r.bytes
	r.bytes = 0
	return owed
}

// Waited notes that a ticket had to wait.
func (m *Meter) Waited() { m.calm = false }

// IsBystander reports whether the writer is no part of a load that is being slowed. It is called for each batch,
// with the time of any clock.
func (m *Meter) IsBystander(now time.Duration) bool {
	if !m.calm || now < m.calmSince {
		m.calm = true
		m.calmSince = now
	}
	return now-m.calmSince > bystanderAfter
}
