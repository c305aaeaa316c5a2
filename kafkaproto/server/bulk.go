package server

import "time"

const (
	// bulkBytes in recent large frames make a connection's next one yield for all of maxYield.
	bulkBytes = 256 << 10
	// bulkGap is the pause of a client after which none of them count.
	bulkGap = time.Second
	// maxYield is well below the request timeouts of clients, whose retries could store a batch twice.
	maxYield = 5 * time.Second
	// smallLead is how long a large frame waits before small ones stop passing it. With maxYield it stays below 30 s.
	smallLead = 15 * time.Second
)

// bulkMeter ranks a connection's frames by its recent bytes. The frames of a bulk load can fill the budget while they wait
// in their handlers, and the same owner's light clients must not queue behind them.
type bulkMeter struct{ recent int64 }

// pause takes a time in which the client could have sent a frame. A wait for the broker is none.
func (m *bulkMeter) pause(d time.Duration) {
	forgotten := int64(min(d, bulkGap) * bulkBytes / bulkGap)
	m.recent = max(m.recent-forgotten, 0)
}

// add counts a frame, and returns its lease.yield.
func (m *bulkMeter) add(size int) time.Duration {
	if size <= smallFrame {
		return -smallLead
	}

	yield := maxYield * time.Duration(m.recent) / bulkBytes
	m.recent = min(m.recent+int64(size), bulkBytes)
	return yield
}
