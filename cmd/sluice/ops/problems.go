package ops

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
)

// Problems asks one broker for its problems. Apache Kafka yields calls.ErrAbsent.
func Problems(ctx context.Context, broker kmsg.Requestor) (calls.ProblemList, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	calls.Problems.Ask(&req.UnknownTags)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return calls.ProblemList{}, err
	}
	return calls.Problems.Get(&resp.UnknownTags)
}

// ProblemsOfKind returns problems that every broker reports, such as a running restore. It returns none after an error.
func (c *Client) ProblemsOfKind(ctx context.Context, kinds ...string) []health.Problem {
	ctx, cancel := Optional(ctx)
	defer cancel()
	list, _ := Problems(ctx, c)
	return slices.DeleteFunc(list.Problems, func(p health.Problem) bool { return !slices.Contains(kinds, p.Kind) })
}

// RestoreAdvice returns the end of an error about a missing topic if a restore is running, or "".
func (c *Client) RestoreAdvice(ctx context.Context) string {
	for _, p := range c.ProblemsOfKind(ctx, health.RestoreRunning) {
		return "; " + p.Text + "; " + p.Remedy
	}
	return ""
}
