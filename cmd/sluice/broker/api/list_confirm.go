package api

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// confirmations are the leaderships that a majority has confirmed since a postponed ListOffsets arrived. No other leader can
// have shown a higher end before the client sent it, so an end that it reads later in the same epoch needs no further round trip.
type confirmations struct {
	mu     sync.Mutex
	epochs map[*engine.Partition]kafkaproto.LeaderEpoch
}

// confirmEarly starts the confirmations of a ListOffsets that is being postponed. It ignores other requests.
func (b *Broker) confirmEarly(r *Request) {
	req, ok := r.Body.(*kmsg.ListOffsetsRequest)
	if !ok {
		return
	}

	c := &confirmations{epochs: make(map[*engine.Partition]kafkaproto.LeaderEpoch)}
	r.confirmed = c
	asked := make(map[*engine.Partition]bool)
	for _, t := range req.Topics {
		topic, err := b.topic(t.Topic, kafkaproto.TopicID{}, false)
		if err != nil || r.hides(t.Topic) {
			continue
		}

		for _, ask := range t.Partitions {
			if p, err := topic.led(ask.Partition); err == nil && ask.Timestamp != listEarliest && !asked[p] {
				asked[p] = true
				c.start(p)
			}
		}
	}
}

func (c *confirmations) start(p *engine.Partition) {
	epoch := p.Leadership().Epoch
	p.Confirm(epoch, func(err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err == nil {
			c.epochs[p] = epoch
		}
	})
}

// covers reports whether an end needs no confirmation of its own. c may be nil.
func (c *confirmations) covers(end listedEnd) bool {
	if c == nil {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	epoch, ok := c.epochs[end.p]
	return ok && epoch == end.epoch
}
