package mirror

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
)

// checkBeginning lets an empty copy skip to the source's log start only if it has not followed that log yet (M8).
func (c *copier) checkBeginning(t *task, source bounds) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.cursor.fresh || max(t.emptyTo, t.p.LogStart()) >= t.cursor.end {
		t.emptyTo = source.start
	}
	if source.start <= t.cursor.end {
		t.begun = true
	} else if t.begun && t.cursor.fresh && t.cursor.skip == nil {
		return t.cursor.missed(source)
	}
	return nil
}

// syncBegun loads into the tasks which copies have begun, and stores those whose logs cannot show it to the next leader.
func (c *copier) syncBegun(ctx context.Context, img *meta.Image, m *meta.Mirror, tasks []*task) {
	due := make(map[string][]int32)
	c.mu.Lock()
	for _, t := range tasks {
		tp := t.p.TP()
		if _, stored := slices.BinarySearch(img.Mirrored(tp.Topic).Begun, tp.Partition); stored {
			t.begun = true
		} else if t.begun && t.p.HighWatermark()%fillerSpan == 0 {
			due[tp.Topic] = append(due[tp.Topic], tp.Partition)
		}
	}
	c.mu.Unlock()
	storeProgress(ctx, c.r, img, m, due, func(cmd *meta.SyncMirror, partitions []int32) { cmd.Begun = partitions })
}
