package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Decisions returns the brokers' recent decisions about clients, newest first, and a sentence for each broker that
// reported none because of a fault or its release.
func Decisions(ctx context.Context, c *ops.Client) (all []activity.Decision, missing []string, _ error) {
	listed, err := c.Admin.ListBrokers(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	brokers := listed.NodeIDs()
	lists, errs := make([]calls.DecisionList, len(brokers)), make([]error, len(brokers))
	task.Parallel(context.WithoutCancel(ctx), len(brokers), func(i int) {
		req := kmsg.NewPtrDescribeClusterRequest()
		calls.Decisions.Ask(&req.UnknownTags)
		resp, err := req.RequestWith(ctx, c.Broker(int(brokers[i])))
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if errs[i] = err; err == nil {
			lists[i], errs[i] = calls.Decisions.Get(&resp.UnknownTags)
		}
	})
	all = []activity.Decision{}
	for i, list := range lists {
		switch {
		case list.Denied:
			return nil, nil, ops.Codef(ops.Denied, kerr.ClusterAuthorizationFailed, "the Describe permission on the cluster is missing")
		case errors.Is(errs[i], calls.ErrAbsent):
			missing = append(missing, fmt.Sprintf("broker %d keeps no list of decisions: only Sluice does", brokers[i]))
		case errs[i] != nil:
			missing = append(missing, fmt.Sprintf("the decisions of broker %d are missing: %v", brokers[i], errs[i]))
		}
		all = append(all, list.Decisions...)
	}
	slices.SortStableFunc(all, func(a, b activity.Decision) int { return cmp.Compare(b.LastMs, a.LastMs) })
	return all, missing, nil
}
