package overload

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Epochs holds the leader epoch of each partition, by name.
type Epochs map[string]int32

// ReadEpochs includes the internal topics.
func ReadEpochs(ctx context.Context, admin *kadm.Client) (Epochs, error) {
	topics, err := admin.ListTopicsWithInternal(ctx)
	epochs := make(Epochs)
	topics.EachPartition(func(p kadm.PartitionDetail) { epochs[fmt.Sprint(p.Topic, "-", p.Partition)] = p.LeaderEpoch })
	return epochs, err
}

// ChangedSince returns the number of partitions that have had an election.
func (e Epochs) ChangedSince(before Epochs) (changed int) {
	for name, epoch := range before {
		if now, exists := e[name]; exists && now != epoch {
			changed++
		}
	}
	return changed
}

// Stored returns the number of committed records in a topic that has lost none.
func Stored(ctx context.Context, admin *kadm.Client, topic string) (records int64, err error) {
	ends, err := admin.ListEndOffsets(ctx, topic)
	ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
	return records, cmp.Or(err, ends.Error())
}
