package cli

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// throttleWatch records the latest end of a delay that a broker has imposed for a quota.
type throttleWatch struct {
	mu    sync.Mutex
	until time.Time
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (w *throttleWatch) OnBrokerThrottle(_ kgo.BrokerMetadata, delay time.Duration, _ bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if until := time.Now().Add(delay); until.After(w.until) {
		w.until = until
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
