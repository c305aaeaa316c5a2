package groups

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/txns"
)

// Blocker is the oldest open transaction of a partition. Consumers with read_committed cannot pass its first offset.
// The fields other than Offset are set if the client may read them.
type Blocker struct {
	Offset          int64  `json:"offset"`
	ProducerID      *int64 `json:"producer_id,omitempty"`
	TransactionalID string `json:"transactional_id,omitempty"`
	State           string `json:"state,omitempty"`
	StartedMs       int64  `json:"started_ms,omitempty"`
	// Reached is true if the group has read every record before the transaction. Markers may be left.
	Reached bool `json:"-"`
}

// addBlockers reports the open transactions that the group has not passed. A failed request leaves details out.
// It returns the partitions without an open transaction.
func (l lagging) addBlockers(ctx context.Context, c *ops.Client) lagging {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	var all, blocked kadm.TopicsSet
	for p := range l {
		all.Add(p.Topic, p.Number)
	}
	stable, _ := offsets.Available(ctx, c, (*kadm.Client).ListCommittedOffsets, all.Topics())
	decided := lagging{}
	for p, row := range l {
		if at := stable.At(p.Topic, p.Number); at >= row.End {
			decided[p] = row
		} else if at >= max(row.Committed, 0) {
			row.BlockedBy = &Blocker{Offset: at, Reached: at <= max(row.Committed, row.Start)}
			blocked.Add(p.Topic, p.Number)
		}
	}
	if len(blocked) == 0 {
		return decided
	}
	byProducer := make(map[int64][]*Blocker)
	described, _ := c.Admin.DescribeProducers(ctx, blocked)
	described.EachProducer(func(p kadm.DescribedProducer) {
		row := l[ops.Partition{Topic: p.Topic, Number: p.Partition}]
		// A transaction can start before the log does, and the last stable offset is then the log start offset.
		if row != nil && row.BlockedBy != nil && row.BlockedBy.ProducerID == nil &&
			p.CurrentTxnStartOffset >= 0 && p.CurrentTxnStartOffset <= row.BlockedBy.Offset {
			row.BlockedBy.ProducerID = &p.ProducerID
			byProducer[p.ProducerID] = append(byProducer[p.ProducerID], row.BlockedBy)
		}
	})
	if len(byProducer) == 0 {
		return decided
	}
	listed, _ := c.Admin.ListTransactions(ctx, slices.Collect(maps.Keys(byProducer)), nil)
	open, _ := txns.Describe(ctx, c, listed.TransactionalIDs()...)
	for _, t := range open {
		for _, b := range byProducer[listed[t.ID].ProducerID] {
			b.TransactionalID, b.State, b.StartedMs = t.ID, t.State, t.StartedMs
		}
	}
	return decided
}
