package abandoned

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
)

// MinUnused is the time after which a coordinator counts an unused offset as abandoned.
const MinUnused = 7 * 24 * time.Hour

// Offsets are those of a group in some topics. They have not been used for UnusedMs.
type Offsets struct {
	Group string
	// Whole means that the group has no members and no other offsets.
	Whole    bool
	Topics   []string
	UnusedMs int64
}

// Find returns the offsets that have been unused for some time, sorted by group. With an error, it returns those
// of the brokers that responded.
func Find(ctx context.Context, c *ops.Client, unused time.Duration) (all []Offsets, _ error) {
	listed, err := c.Brokers(ctx)
	if err != nil {
		return nil, ops.Explain("list the brokers", err, "")
	}
	replies, err := calls.SendAll(ctx, calls.Abandoned, c.Broker, listed.NodeIDs(), calls.Empty{})

	errs := []error{err}
	for _, r := range replies {
		errs = append(errs, r.Err)
		for _, g := range r.Value {
			if a := unusedPart(g, unused); len(a.Topics) > 0 {
				all = append(all, a)
			}
		}
	}

	slices.SortFunc(all, func(a, b Offsets) int { return cmp.Compare(a.Group, b.Group) })
	return slices.CompactFunc(all, func(a, b Offsets) bool { return a.Group == b.Group }), errors.Join(errs...)
}

func unusedPart(g calls.AbandonedGroup, unused time.Duration) Offsets {
	a := Offsets{Group: g.Group}
	for _, topic := range slices.Sorted(maps.Keys(g.UnusedMs)) {
		if ms := g.UnusedMs[topic]; ms >= unused.Milliseconds() {
			a.Topics = append(a.Topics, topic)
			a.UnusedMs = min(cmp.Or(a.UnusedMs, ms), ms)
		}
	}
	a.Whole = g.Whole && len(a.Topics) == len(g.UnusedMs)
	return a
}

// Unchanged returns the entries of a plan that a later search has found unchanged. Both must be sorted by group.
func Unchanged(plan, current []Offsets) []Offsets {
	return slices.DeleteFunc(slices.Clone(plan), func(a Offsets) bool {
		i, found := slices.BinarySearchFunc(current, a.Group, func(b Offsets, name string) int { return cmp.Compare(b.Group, name) })
		return !found || current[i].Whole != a.Whole || !slices.Equal(current[i].Topics, a.Topics)
	})
}

// Delete deletes the group, or its offsets in the topics.
func (a Offsets) Delete(ctx context.Context, c *ops.Client) error {
	if a.Whole {
		return groups.Delete(ctx, c, a.Group)
	}

	selected := groups.Selection{}
	for _, topic := range a.Topics {
		selected[topic] = nil
	}
	plan, err := groups.PlanDeleteOffsets(ctx, c, a.Group, selected)
	if err != nil {
		return err
	}
	return plan.Apply(ctx, c)
}
