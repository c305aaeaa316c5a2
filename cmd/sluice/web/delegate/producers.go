package delegate

import (
	"math"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/coord"
)

const (
	// maxIdleProducers bounds the producer ids that a broker keeps for all users.
	maxIdleProducers = 4096
	// maxReusedEpoch leaves room for the epochs that a client adds when it recovers from an error.
	maxReusedEpoch = math.MaxInt16 - 1024
)

// idleProducers keeps the producer ids of finished HTTP requests, so that a user needs only as many as it has concurrent
// requests. Each use has a higher epoch. Its sequence numbers therefore start at 0, and it fences the earlier uses.
type idleProducers struct {
	mu   sync.Mutex
	idle []idleProducer // oldest first
}

type idleProducer struct {
	user string
	last coord.Producer
}

// take removes the user's newest producer id, and returns it with an unused epoch.
func (p *idleProducers) take(user string) (next coord.Producer, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for i, idle := range slices.Backward(p.idle) {
		if idle.user == user {
			p.idle = slices.Delete(p.idle, i, i+1)
			return coord.Producer{ID: idle.last.ID, Epoch: idle.last.Epoch + 1}, true
		}
	}
	return coord.Producer{}, false
}

// put keeps a producer id with the highest epoch that has been used.
func (p *idleProducers) put(user string, last coord.Producer) {
	if last.ID < 0 || last.Epoch >= maxReusedEpoch {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.idle) == maxIdleProducers {
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	p.idle = append(p.idle, idleProducer{user: user, last: last})
}
