package history

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitAttempts is a franz-go hook that counts the OffsetCommit requests that were sent and have no response.
type commitAttempts struct{ open atomic.Int32 }

func (a *commitAttempts) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, written int, _, _ time.Duration, _ error) {
	if key == kmsg.OffsetCommit.Int16() && written > 0 {
		a.open.Add(1)
	}
}

func (a *commitAttempts) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == kmsg.OffsetCommit.Int16() && err == nil {
		a.open.Add(-1)
	}
}
