package load

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// unreadable holds the partitions that have returned no record since a retriable error that an election does not explain.
type unreadable map[int32]error

// update takes the result of a poll, and returns its first error that is not retriable.
func (u unreadable) update(fetches kgo.Fetches) (fatal error) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		switch {
		case errors.Is(p.Err, kerr.KafkaStorageError), errors.Is(p.Err, kerr.UnknownTopicID):
			u[p.Partition] = p.Err
		case p.Err != nil && !kerr.IsRetriable(p.Err) && fatal == nil:
			fatal = p.Err
		case len(p.Records) > 0:
			delete(u, p.Partition)
		}
	})
	return fatal
}

// err describes the lowest partition, or returns nil if there is none.
func (u unreadable) err(topic string) error {
	if len(u) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(u)))
	return ops.Explain(fmt.Sprintf("read %s/%d", topic, first), u[first], ops.Unreadable(u[first]))
}
