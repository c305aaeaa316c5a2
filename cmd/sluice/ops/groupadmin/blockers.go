package groupadmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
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
	topics := slices.Sorted(maps.Keys(groupsByTopic))

	var groups []Group
	var positions map[string]Positions
	var logs logOffsets
	var err, logsErr error
	roundtrip.Together(
		func() {
			if groups, err = a.Describe(ctx, slices.Compact(names)...); err == nil {
				positions, err = a.positions(ctx, groups)
			}
		},
		func() { logs, logsErr = a.logs(ctx, topics) },
	)
	if err := cmp.Or(err, logsErr); err != nil {
		return nil, err
	}
	if len(blockersOf(groupsByTopic, groups, positions, logs)) == 0 {
		return nil, nil
	}

	// A position can be past an end that was read before it.
	if logs, err = a.logs(ctx, topics); err != nil {
		return nil, err
	}
	return blockersOf(groupsByTopic, groups, positions, logs), nil
}

func blockersOf(groupsByTopic map[string][]string, groups []Group, positions map[string]Positions, logs logOffsets) []Blocker {
	byName := make(map[string]Group, len(groups))
	for _, g := range groups {
		byName[g.Name] = g
	}
	var blockers []Blocker
	for _, topic := range slices.Sorted(maps.Keys(groupsByTopic)) {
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
	return blockers
}
