package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// referralTime is what a consumer may need beyond a producer, to be sent away from an outdated replica.
const referralTime = 5 * time.Second

// settledConsumer stays at its broker, as a real one does, until a fetch fails or gets no response.
type settledConsumer struct {
	reader
	at       *Broker // nil while it looks for the leader
	requests int     // identifies the request that it waits for
	waiting  bool
}

// settledConsumers returns a consumer at each replica of each user's partition.
func (w *World) settledConsumers() (all []*settledConsumer) {
	for _, p := range w.userParts() {
		for _, node := range p.first {
			b := w.broker(node)
			all = append(all, &settledConsumer{reader: reader{w: w, p: p, position: b.shown[p.id]}, at: b})
		}
	}
	return all
}

// requireDelivery fails unless, within the limit, each consumer of the partitions gets all that is committed now.
func (w *World) requireDelivery(when string, all []*settledConsumer, parts []*Part, limit time.Duration) {
	due := map[*Part]kafkaproto.Offset{}
	for _, p := range parts {
		due[p] = w.check.high[p.id]
	}

	deadline := w.clock.Now().Add(limit)
	for {
		all = slices.DeleteFunc(all, func(c *settledConsumer) bool { return c.position >= due[c.p] })
		if len(all) == 0 {
			return
		}
		if c := all[0]; w.clock.Now().After(deadline) {
			w.fail("delivery", "%s, a consumer of %s at %v stays at offset %d of %d for %v\n%s",
				when, c.p.tp, c.at, c.position, due[c.p], limit, w.state())
		}

		for _, c := range all {
			c.poll()
		}
		w.Step()
	}
}

func (c *settledConsumer) poll() {
	w := c.w
	if c.waiting && w.clock.Now().Before(c.resumeAt) {
		return
	}
	if c.waiting || (c.at != nil && !c.at.serving()) {
		c.at = nil
	}

	c.requests++
	c.resumeAt = w.clock.Now().Add(readerTimeout)
	if c.at != nil {
		c.fetchNext(c.requests)
	} else {
		c.seekLeader(c.requests)
	}
}

func (c *settledConsumer) seekLeader(request int) {
	hosts := c.w.hosts()
	bootstrap := hosts[c.w.rng.IntN(len(hosts))]
	c.waiting = bootstrap.serving()
	if !c.waiting {
		return
	}

	bootstrap.findLeader(c.p, func(leader *Broker, _ kafkaproto.LeaderEpoch, _ error) {
		if request == c.requests {
			c.waiting = false
			c.at = leader
		}
	})
}

func (c *settledConsumer) fetchNext(request int) {
	b := c.at
	o := fetchOptions{offset: c.position, epoch: kafkaproto.NoEpoch, wait: readerTimeout / 2}
	c.waiting = true
	b.fetch(c.p.tp.Topic, o, func(got *fetched, err error) {
		if request != c.requests {
			return
		}

		c.waiting = false
		if errors.Is(err, kerr.OffsetOutOfRange) {
			c.reset(b, o.offset)
		}
		if err != nil {
			c.at = nil
			return
		}

		next, err := c.verify(got, o)
		if err != nil {
			c.w.fail("consumed", "%s, %s from offset %d: %v", b, c.p.tp, o.offset, err)
		}
		c.position = max(c.position, next)
	})
}
