package load

import (
	"sync"
	"sync/atomic"
	"time"

	hdrhistogram "github.com/HdrHistogram/hdrhistogram-go"
)

// Result is a measurement. Latencies have three significant digits, and are zero for Consume.
type Result struct {
	Records int64
	// Bytes counts uncompressed values.
	Bytes               int64
	Elapsed             time.Duration
	P50, P99, P999, Max time.Duration

	// The fields below are set in the result that a load returns, and not in its progress. They include the warm-up.

	// Outstanding counts the records that were not acknowledged in Produce, and not consumed in EndToEnd. In Consume, it
	// counts unread offsets, not all of which need hold a record.
	Outstanding int64
	// OldestOutstanding is their longest wait. In Consume, a wait begins with the partition's last record.
	OldestOutstanding time.Duration
	// Missing counts the records that the consumer of EndToEnd has passed without reading them. They are not outstanding.
	Missing int64
	// Repeated counts the further copies that the consumer of EndToEnd has read. They are not in Records.
	Repeated int64
}

func (r *Result) addOutstanding(records int64, age time.Duration) {
	if records > 0 {
		r.Outstanding += records
		r.OldestOutstanding = max(r.OldestOutstanding, age)
	}
}

const maxLatency = time.Hour

// meter counts completed records. It is safe for concurrent use.
type meter struct {
	records, bytes atomic.Int64

	mu        sync.Mutex
	start     time.Time
	latencies *hdrhistogram.Histogram // in microseconds
}

func (m *meter) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latencies = hdrhistogram.New(1, maxLatency.Microseconds(), 3)
	m.start = time.Now()
	m.records.Store(0)
	m.bytes.Store(0)
}

func (m *meter) count(value []byte) {
	m.records.Add(1)
	m.bytes.Add(int64(len(value)))
}

func (m *meter) observe(latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.latencies.RecordValue(min(latency, maxLatency).Microseconds()) // It fails only outside the range.
}

func (m *meter) result() Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := func(percentile float64) time.Duration {
		return time.Duration(m.latencies.ValueAtPercentile(percentile)) * time.Microsecond
	}
	return Result{
		Records: m.records.Load(), Bytes: m.bytes.Load(), Elapsed: time.Since(m.start),
		P50: at(50), P99: at(99), P999: at(99.9), Max: at(100),
	}
}
