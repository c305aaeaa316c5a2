//go:build synctests

package combination

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// largeValue makes a batch of writeAll so large that a broker sends it to a consumer without reading it.
const largeValue = 12 << 10

// changeBytes inverts a byte of each subject's backlog on the running victim.
func (c *cell) changeBytes() (end func()) {
	changed := map[partition]storedBatch{}
	for _, s := range c.subjects {
		if hasOneReplica(s.name) { // TestLosses corrupts the only replica.
			continue
		}
		p := partition{s.name, 0}
		all := slices.DeleteFunc(c.batches(int(c.victimID()), p), func(b storedBatch) bool { return b.base < c.backlog[p] })
		if len(all) == 0 {
			c.T.Fatalf("the victim lacks the backlog of %s", p)
		}
		b := pick(c.lossWorld, all...)
		c.log("inverting a byte of %s at offset %d, in a batch of %d bytes", p, b.base, b.size)
		c.Corrupt(b.file, int(b.position+b.size-1))
		changed[p] = b
	}
	c.isDamaged = true
	return func() { c.awaitRebuild(changed) }
}

// awaitRebuild lets a consumer fetch each changed batch from the victim, which must then replace it without a restart.
func (c *cell) awaitRebuild(changed map[partition]storedBatch) {
	consumer, topics := c.connector()(), c.layout(c.Site, c.names()...)
	defer consumer.Close()
	c.insist("the rebuild of the victim's replicas", within(func() error {
		starts := c.ends(c.Site, (*kadm.Client).ListStartOffsets)
		maps.DeleteFunc(changed, func(p partition, b storedBatch) bool {
			return b.end <= starts[p] || !slices.Contains(c.batches(int(c.victimID()), p), b.corrupted())
		})
		for p, b := range changed {
			// A client cannot report a wrong CRC, and fetches the batch again.
			_, _ = c.read(consumer.Broker(int(c.victimID())), topics[p.topic].ID, p, max(b.base, starts[p]), 0)
		}
		if len(changed) > 0 {
			return fmt.Errorf("it still has the changed bytes of %v", slices.Collect(maps.Keys(changed)))
		}
		return nil
	}))
	c.isDamaged = false
}

func (b storedBatch) corrupted() storedBatch {
	b.intact = false
	return b
}
