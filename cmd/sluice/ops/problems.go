package ops

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
)

// ProblemsOfKind returns problems that every broker reports, such as a running restore. It returns none after an error.
func (c *Client) ProblemsOfKind(ctx context.Context, kinds ...string) []health.Problem {
	ctx, cancel := Optional(ctx)
	defer cancel()
	list, _ := calls.Problems.Send(ctx, c, calls.Empty{})
	return slices.DeleteFunc(list.Problems, func(p health.Problem) bool { return !slices.Contains(kinds, p.Kind) })
}

// RestoreAdvice returns the end of an error about a missing topic if a restore is running, or "".
func (c *Client) RestoreAdvice(ctx context.Context) string {
	for _, p := range c.ProblemsOfKind(ctx, health.RestoreRunning) {
		return "; " + p.Text + "; " + p.Remedy
	}
	return ""
}
