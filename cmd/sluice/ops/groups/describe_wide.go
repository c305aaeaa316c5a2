package groups

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// partitionsPerReader bounds a near reader. Each of its fetches names all its partitions and returns one batch, so its cost is
// quadratic.
const partitionsPerReader = 100

// leastPartTime is the time that a reader gets even if many others follow it.
const leastPartTime = 250 * time.Millisecond

// addUnreadInParts is addUnread for more partitions than one near reader should have.
func (l lagging) addUnreadInParts(ctx context.Context, c *ops.Client, now time.Time) {
	decided := l.addBlockers(ctx, c)
	maps.DeleteFunc(l, func(p ops.Partition, _ *Lag) bool { return decided[p] != nil })

	decided.addTimeLagInParts(ctx, c, kgo.ReadCommitted(), now)
	l.addTimeLagInParts(ctx, c, kgo.ReadUncommitted(), now)
}

func (l lagging) addTimeLagInParts(ctx context.Context, c *ops.Client, isolation kgo.IsolationLevel, now time.Time) {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()

	deadline, _ := ctx.Deadline()
	parts := l.parts()
	for i, part := range parts {
		if ctx.Err() != nil {
			return
		}
		reader, err := part.reader(ctx, c, isolation)
		if err != nil {
			return
		}

		// A partition that does not respond must leave time for the later parts.
		share, end := context.WithTimeout(ctx, max(time.Until(deadline)/time.Duration(len(parts)-i), leastPartTime))
		part.readAges(share, reader, now)
		end()
		reader.Close()
	}
}

// parts keeps the partitions of a topic together, because each reader loads the metadata of its topics.
func (l lagging) parts() (all []lagging) {
	sorted := slices.SortedFunc(maps.Keys(l), groupadmin.ComparePartitions)
	for some := range slices.Chunk(sorted, partitionsPerReader) {
		part := make(lagging, len(some))
		for _, p := range some {
			part[p] = l[p]
		}
		all = append(all, part)
	}
	return all
}
