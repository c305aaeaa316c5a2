package sim

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// In the worlds from shortLivedSeeds on, a Client is a series of producers with ids from the brokers. Each sends its batches
// without waiting for the first, so the partition must keep the second from overtaking it (G8).
const shortLivedSeeds = 31 * pairSeeds

// batchesOfShortLived is how many batches each of those producers sends.
const batchesOfShortLived = 3

func (w *World) hasShortLived() bool { return w.seed/pairSeeds == shortLivedSeeds/pairSeeds }

// hasFinished reports whether the current producer has sent all its batches.
func (c *Client) hasFinished() bool {
	return c.w.hasShortLived() && !c.w.healing && c.next-c.first >= batchesOfShortLived
}

// restart replaces a finished producer, once its batches are acknowledged and the broker has responded with an id.
func (c *Client) restart(b *Broker) {
	if len(c.open) > 0 {
		return
	}

	boot, next := b.boot, c.next
	b.api.PIDs.Draw(func(id kafkaproto.ProducerID, err error) {
		if err == nil && b.running(boot) && c.next == next && c.hasFinished() {
			c.producer, c.first = id, next
		}
	})
}

// awaitsFirst reports whether the first batch of the current producer is on its way.
func (c *Client) awaitsFirst() bool {
	return slices.ContainsFunc(c.open, func(x *write) bool { return x.sequence == c.first && !x.done })
}

// isProtected reports whether the guarantee covers the first batch at a broker. A replica that loses its producer state
// rebuilds it from the log, so the log must have every batch.
func (c *Client) isProtected(b *Broker) bool {
	if c.producer == c.pid || c.p.compacted {
		return false
	}
	return b.parts.Controller.Image().HoldsHistoryOf(c.p.id.Topic, c.producer) && b.engine.ByID(c.p.id).LogStart() == 0
}
