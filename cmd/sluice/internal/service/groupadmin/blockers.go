package groupadmin

import (
	"context"
	"maps"
	"slices"
)

// Blocker is a listed group that stops acked retention in partitions that hold records, because it has no
// position there, or one past the end of the log.
type Blocker struct {
	Group      Group
	Topic      string
	Partitions []int32
}

// Blockers checks the retention.acked.groups of each topic. A group that only lags is not a blocker.
func (a Admin) Blockers(ctx context.Context, groupsByTopic map[string][]string) ([]Blocker, error) {
	names := slices.Concat(slices.Collect(maps.Values(groupsByTopic))...)
	slices.Sort(names)
	groups, err := a.Describe(ctx, slices.Compact(names)...)
	if err != nil {
		return nil, err
	}
	positions, err := a.positions(ctx, groups)
	if err != nil {
		return nil, err
	}
	topics := slices.Sorted(maps.Keys(groupsByTopic))
	logs, err := a.logs(ctx, topics)
	if err != nil {
		return nil, err
	}
	byName := make(map[string]Group, len(groups))
	for _, g := range groups {
		byName[g.Name] = g
	}
	var blockers []Blocker
	for _, topic := range topics {
		for _, name := range groupsByTopic[topic] {
			b := Blocker{Group: byName[name], Topic: topic}
			for _, p := range logs.partitions(topic) {
				start, end := logs.bounds(p)
				if at, ok := positions[name][p]; start < end && (!ok || at.Offset > end) {
					b.Partitions = append(b.Partitions, p.Number)
				}
			}
			if len(b.Partitions) > 0 {
				blockers = append(blockers, b)
			}
		}
	}
	return blockers, nil
}
