package assembly

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
)

// The reassignment of one partition must not restart those of its topic's other partitions, and a change of the topic must
// reach all of them.
func TestSamePartitions(t *testing.T) {
	topic := func() *meta.Topic {
		healing := []meta.Replica{{ID: 1, Node: 1}, {ID: 3, Node: 2, State: meta.ReplicaHealing}}
		return &meta.Topic{Name: "t", Version: 1, Partitions: []meta.Partition{
			{Version: 2, Replicas: slices.Clone(healing)},
			{Version: 2, Replicas: slices.Clone(healing)},
			{Version: 1, Replicas: []meta.Replica{{ID: 1, Node: 1}}},
		}}
	}
	onlySecond := []bool{false, true, false}

	for name, c := range map[string]struct {
		change func(*meta.Topic)
		want   []bool
	}{
		"partition epoch": {change: func(t *meta.Topic) { t.Partitions[0].Version++ }, want: onlySecond},
		"lost replica":    {change: func(t *meta.Topic) { t.Partitions[0].Replicas[1].Lost = true }, want: onlySecond},
		"eligible":        {change: func(t *meta.Topic) { t.Partitions[0].Eligible = &meta.Eligible{} }, want: onlySecond},
		"topic version":   {change: func(t *meta.Topic) { t.Version++ }},
		"setting":         {change: func(t *meta.Topic) { t.Config = map[string]string{"retention.ms": "1"} }},
		"new partition":   {change: func(t *meta.Topic) { t.Partitions = append(t.Partitions, t.Partitions[0]) }},
	} {
		change := meta.Change{Old: topic(), New: topic()}
		c.change(change.New)

		if got := samePartitions(meta.Empty(), meta.Empty(), change); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}

	if got := samePartitions(meta.Empty(), meta.Empty(), meta.Change{New: topic()}); got != nil {
		t.Errorf("new topic: got %v, want nil", got)
	}
}
