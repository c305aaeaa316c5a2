package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// Loss is the effect of deleting a group, or some of its offsets.
type Loss struct {
	Name    string `json:"name"`
	Offsets int    `json:"offsets"`
	Topics  int    `json:"topics"`
}

// PlanDelete returns the effect of deleting groups, which must be empty.
func PlanDelete(ctx context.Context, c *ops.Client, names []string) ([]Loss, error) {
	found, err := existing(ctx, c, names)
	if err != nil {
		return nil, err
	}
	losses, err := roundtrip.Map(ctx, found, func(ctx context.Context, g groupadmin.Group) (Loss, error) {
		if err := RequireEmpty(ctx, c, g, "delete"); err != nil {
			return Loss{}, err
		}
		positions, err := c.Groups().Positions(ctx, g)
		if err != nil {
			return Loss{}, err
		}
		return Loss{g.Name, len(positions), len(positions.Topics())}, protectPositions(ctx, c, "delete", g, positions)
	})
	if err != nil {
		return nil, err
	}
	return losses, nil
}

// Delete deletes an empty group.
func Delete(ctx context.Context, c *ops.Client, name string) error {
	err := c.Groups().Delete(ctx, name)
	if errors.Is(err, kerr.NonEmptyGroup) {
		return ops.Codef(ops.Conflict, kerr.NonEmptyGroup, "delete group %q: a member has joined; stop it first%s", name,
			c.Style.Advice(ops.GroupHasMembers, name))
	}
	return ops.Explain("delete group "+c.Style.Name(name), err, "")
}

// OffsetDeletion is a plan to delete some offsets of a group.
type OffsetDeletion struct {
	Loss
	Partitions []ops.Partition
	share      bool
}

// PlanDeleteOffsets finds the selected offsets.
func PlanDeleteOffsets(ctx context.Context, c *ops.Client, name string, selected Selection) (d OffsetDeletion, err error) {
	g, found, err := positionsOf(ctx, c, name)
	if err != nil {
		return d, err
	}
	for _, numbers := range selected {
		if g.Type == groupadmin.Share && len(numbers) > 0 {
			return d, ops.Errorf(ops.Invalid, "the offsets of a share group can be deleted only for whole topics")
		}
	}
	maps.DeleteFunc(found, func(p ops.Partition, _ groupadmin.Position) bool { return !selected.has(p) })
	if len(found) == 0 {
		return d, ops.Errorf(ops.NotFound, "group %q has no committed offsets for these partitions%s", name,
			c.Style.Advice(ops.NoSelectedOffsets, name))
	}
	return OffsetDeletion{Loss{name, len(found), len(found.Topics())}, found.Sorted(), g.Type == groupadmin.Share},
		protectPositions(ctx, c, "delete the offsets of", g, found)
}

// Apply deletes the offsets.
func (d OffsetDeletion) Apply(ctx context.Context, c *ops.Client) error {
	var set kadm.TopicsSet
	for _, p := range d.Partitions {
		set.Add(p.Topic, p.Number)
	}
	action := "delete offsets of group " + c.Style.Name(d.Name)
	if d.share {
		return ops.Explain(action, c.Groups().DeleteShareOffsets(ctx, d.Name, set.Topics()), "")
	}
	got, err := ops.Get(ctx, c, func(c *ops.Client) (kadm.DeleteOffsetsResponses, error) {
		return c.Admin.DeleteOffsets(ctx, d.Name, set)
	})
	errs := []error{ops.Explain(action, err, "")}
	got.EachError(func(topic string, partition int32, err error) {
		if errors.Is(err, kerr.GroupSubscribedToTopic) {
			errs = append(errs, ops.Codef(ops.Conflict, kerr.GroupSubscribedToTopic,
				"delete offsets of group %q: a member is subscribed to topic %s; stop it first%s", d.Name, topic,
				c.Style.Advice(ops.GroupHasMembers, d.Name)))
		} else {
			errs = append(errs, ops.Explain(fmt.Sprintf("delete the offset of %s/%d", topic, partition), err, ""))
		}
	})
	return errors.Join(errs...)
}
