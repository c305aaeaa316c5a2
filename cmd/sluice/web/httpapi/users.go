package httpapi

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
)

func listBlocked(ctx context.Context, c *ops.Client, _ *Request) ([]access.BlockedUser, error) {
	return access.Blocked(ctx, c)
}

func blockUser(ctx context.Context, c *ops.Client, r *Request) (user access.BlockedUser, err error) {
	var body struct {
		Name string `json:"name"`
	}
	if err = decode(r, &body); err != nil {
		return user, err
	}
	if user, err = access.PlanBlock(ctx, c, body.Name); err != nil || r.dryRun {
		return user, err
	}
	return user, access.Block(ctx, c, body.Name)
}

func unblockUser(ctx context.Context, c *ops.Client, r *Request) (access.BlockedUser, error) {
	return access.Unblock(ctx, c, r.user, r.dryRun)
}
