package mirror

import (
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// skipping lets a cursor pass offsets that the source has deleted (M8).
type skipping struct {
	// aborts end the open transactions of the copy, whose markers may be among those offsets. The outcome does not
	// matter, because the source has deleted their records too.
	aborts []batch.Batch
}

// ackedAtSource reports whether the source deletes a topic's records as soon as its groups have finished with them.
func ackedAtSource(img *meta.Image, topic string) bool {
	t, link := img.Topic(topic), img.Mirrored(topic)
	return t != nil && link != nil && t.Config[retentionPolicy] == acked && slices.Contains(link.Copied, retentionPolicy)
}

// allowSkip prepares the cursor of a task for a response whose log start may be after the end of the copy.
func (c *copier) allowSkip(t *task, source bounds) {
	t.cursor.skip = nil
	if source.start <= t.cursor.end || !ackedAtSource(c.r.image.Load(), t.p.TP().Topic) {
		return
	}
	t.cursor.skip = new(skipping)
	for _, w := range t.p.Producers() {
		if w.TxnFirstOffset >= 0 {
			t.cursor.skip.aborts = append(t.cursor.skip.aborts,
				batch.Control(batch.Abort, max(w.CoordinatorEpoch, 0), w.Producer, w.Epoch, clock.Stamp(c.r.o.Clock)))
		}
	}
}

// skipped reports the last offsets that each led partition has skipped, and their ends.
func (c *copier) skipped(led []*engine.Partition) (found notes, ends map[string]kafkaproto.Offset) {
	ends = make(map[string]kafkaproto.Offset)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range led {
		if t := c.tasks[p]; t != nil && t.skipped.end > 0 {
			found.warnf(p.TP().Topic, "", "partition %d: skipped offsets %d to %d, which the source's acked retention had deleted",
				p.TP().Partition, t.skipped.start, t.skipped.end-1)
			ends[p.TP().String()] = t.skipped.end
		}
	}
	return found, ends
}
