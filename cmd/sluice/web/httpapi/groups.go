package httpapi

import (
	"context"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

func listGroups(ctx context.Context, c *ops.Client, _ *Request) ([]groups.Group, error) {
	all, err := groups.List(ctx, c)
	if err == nil {
		_ = groups.AddLag(ctx, c, all) // The lag stays null.
	}
	return all, err
}

func describeGroup(ctx context.Context, c *ops.Client, r *Request) (groups.Detail, error) {
	return only(groups.Diagnose(ctx, c, []string{r.group}, time.Now()))
}

func deleteGroup(ctx context.Context, c *ops.Client, r *Request) (groups.Loss, error) {
	loss, err := only(groups.PlanDelete(ctx, c, []string{r.group}))
	if err != nil || r.dryRun {
		return loss, err
	}
	return loss, groups.Delete(ctx, c, r.group)
}

func groupOffsets(ctx context.Context, c *ops.Client, r *Request) ([]groups.Offset, error) {
	return groups.Offsets(ctx, c, r.group)
}

func deleteOffsets(ctx context.Context, c *ops.Client, r *Request) (groups.Loss, error) {
	plan, err := groups.PlanDeleteOffsets(ctx, c, r.group, groups.Selection{r.topic: nil})
	if err != nil || r.dryRun {
		return plan.Loss, err
	}
	return plan.Loss, plan.Apply(ctx, c)
}

func seekGroup(ctx context.Context, c *ops.Client, r *Request) ([]groups.Move, error) {
	var body struct {
		To      *string          `json:"to"`
		By      *int64           `json:"by"`
		ToGroup string           `json:"to_group"`
		Topics  groups.Selection `json:"topics"`
		Share   bool             `json:"share"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.Topics != nil && len(body.Topics) == 0 {
		return nil, invalid("topics is empty; omit it to reset all topics")
	}
	seek := groups.Seek{Group: r.group, Topics: body.Topics, Share: body.Share, By: body.By, ToGroup: body.ToGroup}
	if body.To != nil {
		to, err := offsets.ParseOne("to", *body.To, time.Now())
		if err != nil {
			return nil, err
		}
		seek.To = &to
	}
	plan, err := groups.PlanSeek(ctx, c, seek)
	if err != nil || r.dryRun {
		return plan.Moves, err
	}
	return plan.Moves, plan.Apply(ctx, c)
}
