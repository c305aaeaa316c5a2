package cli

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quotaWithin is the longest time between a broker's batch and a throttle time that the batch has caused.
const quotaWithin = time.Second

// throttleWatch records the latest end of a delay that a broker has imposed for a quota. A broker of release 0.9 without a
// majority also sends throttle times, and the client does not say in which response. So one counts only next to a batch
// of that broker.
type throttleWatch struct {
	mu      sync.Mutex
	brokers map[int32]brokerActivity
	until   time.Time
}

// brokerActivity holds the times of a broker's last batch and last throttle time.
type brokerActivity struct{ batch, throttled, throttledUntil time.Time }

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (w *throttleWatch) OnBrokerThrottle(broker kgo.BrokerMetadata, delay time.Duration, _ bool) {
	w.update(broker, func(a *brokerActivity) {
		a.throttled = time.Now()
		a.throttledUntil = a.throttled.Add(delay)
	})
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (w *throttleWatch) OnProduceBatchWritten(broker kgo.BrokerMetadata, _ string, _ int32, _ kgo.ProduceBatchMetrics) {
	w.update(broker, func(a *brokerActivity) { a.batch = time.Now() })
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (w *throttleWatch) OnFetchBatchRead(broker kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	w.update(broker, func(a *brokerActivity) { a.batch = time.Now() })
}

func (w *throttleWatch) update(broker kgo.BrokerMetadata, change func(*brokerActivity)) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.brokers == nil {
		w.brokers = make(map[int32]brokerActivity)
	}
	a := w.brokers[broker.NodeID]
	change(&a)
	w.brokers[broker.NodeID] = a

	if a.batch.Sub(a.throttled).Abs() <= quotaWithin && a.throttledUntil.After(w.until) {
		w.until = a.throttledUntil
	}
}

// ever reports whether a quota has delayed the run.
func (w *throttleWatch) ever() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.until.IsZero()
}

// note returns the suffix of a progress line for the period that has just ended.
func (w *throttleWatch) note(period time.Duration) string {
	w.mu.Lock()
	defer w.mu.Unlock()

	if time.Since(w.until) < period {
		return "  throttled by a broker quota"
	}
	return ""
}
