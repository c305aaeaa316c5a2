package topics

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/meta"
)

// Loss is the effect of deleting a topic.
type Loss struct {
	Detail
	ActiveGroups []string `json:"active_groups,omitempty"`
	Views        []View   `json:"views,omitempty"`
	// Warning names the cluster state that an internal topic holds.
	Warning string `json:"warning,omitempty"`
	// Incomplete is why active groups may be missing, or nil.
	Incomplete error `json:"-"`
}

var internalState = map[string]string{
	meta.ConsumerOffsets:  "all groups lose their committed offsets",
	meta.TransactionState: "open and prepared transactions are lost, and can block read_committed consumers",
	meta.ShareGroupState:  "all share groups lose their acknowledgements",
}

// View is a view that is deleted with its source.
type View struct {
	Name         string   `json:"name"`
	ActiveGroups []string `json:"active_groups,omitempty"`
}

// PlanDelete returns the effect of deleting topics.
func PlanDelete(ctx context.Context, c *ops.Client, names []string) ([]Loss, error) {
	details, err := Describe(ctx, c, names, Include{})
	if err != nil {
		return nil, err
	}
	if err := AddProtectingQueues(ctx, c, details); err != nil {
		return nil, err
	}
	for _, d := range details {
		if err := d.requireDeletable(); err != nil {
			return nil, err
		}
	}
	views, err := Views(ctx, c)
	if err != nil {
		return nil, err
	}
	active, incomplete := activeGroups(ctx, c)
	var losses []Loss
	for _, d := range details {
		loss := Loss{Detail: d, ActiveGroups: active[d.Name], Warning: internalState[d.Name], Incomplete: incomplete}
		for _, view := range views[d.Name] {
			loss.Views = append(loss.Views, View{view, active[view]})
		}
		losses = append(losses, loss)
	}
	return losses, nil
}

// activeGroups maps topics to the groups whose members subscribe to them. With an error, some are missing.
func activeGroups(ctx context.Context, c *ops.Client) (map[string][]string, error) {
	if deadline, ok := ctx.Deadline(); ok { // The deletion needs the rest.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/3*2)
		defer cancel()
	}
	listed, incomplete := c.Groups().List(ctx)
	if len(listed) == 0 {
		return nil, incomplete
	}
	names := make([]string, len(listed))
	for i, g := range listed {
		names[i] = g.Group
	}
	described, err := c.Groups().DescribeVisible(ctx, names...)
	out := make(map[string][]string)
	for _, g := range described {
		for t := range g.Topics() {
			out[t] = append(out[t], g.Name)
		}
	}
	return out, cmp.Or(incomplete, err)
}

// Delete deletes a topic and its views.
func Delete(ctx context.Context, c *ops.Client, name string) error {
	return DeleteAll(ctx, c, []string{name})[name]
}

// DeleteAll deletes topics and returns the outcome of each.
func DeleteAll(ctx context.Context, c *ops.Client, names []string) map[string]error {
	attempts := 0
	errs := retryEach(ctx, c, names, func(c *ops.Client, pending []string, errs map[string]error) error {
		attempts++
		got, err := c.Admin.DeleteTopics(ctx, pending...)
		for name, r := range got {
			switch {
			case !errors.Is(r.Err, kerr.UnknownTopicOrPartition):
				errs[name] = ops.Explain("delete topic "+name, r.Err, r.ErrMessage)
			case attempts > 1: // An attempt whose response was lost has deleted it.
				errs[name] = nil
			default:
				errs[name] = c.MissingTopic(ctx, name)
			}
		}
		return err
	})
	deleted := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return errs[name] != nil })
	await(ctx, c, deleted, func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode != 0 })
	return errs
}
