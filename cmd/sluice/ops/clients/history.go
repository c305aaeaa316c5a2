package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// History is the sum of the brokers' responses to a query.
type History struct {
	// Rows has the busiest first, and then the most recent.
	Rows     []uses.Row
	Topics   []uses.Topic // by name
	Coverage Coverage
	// Policy is nil if no broker has an authorizer. It has only the super users that have rows.
	Policy *acl.Policy
	// GroupsHidden is true if the principals lack their groups, because the caller may not alter the cluster.
	GroupsHidden bool
}

// Read asks every broker. A broker that does not answer is in Coverage.Missing, and is no error. Without Describe on the
// cluster, the error is of kind ops.Denied.
func Read(ctx context.Context, c *ops.Client, q uses.Query) (History, error) {
	listed, err := c.Admin.ListBrokers(ctx)
	if err != nil {
		return History{}, err
	}
	if deadline, ok := ctx.Deadline(); ok { // A broker that hangs must leave time for the answer.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	responses := make([]response, len(listed))
	task.Parallel(context.WithoutCancel(ctx), len(listed), func(i int) {
		responses[i].broker = listed[i].NodeID
		responses[i].report, responses[i].err = ask(ctx, c, listed[i].NodeID, q)
	})
	if slices.ContainsFunc(responses, func(r response) bool { return errors.Is(r.err, kerr.ClusterAuthorizationFailed) }) {
		return History{}, ops.Codef(ops.Denied, kerr.ClusterAuthorizationFailed, "the Describe permission on the cluster is missing")
	}
	return sum(responses, time.Now()), nil
}

type response struct {
	broker int32
	report uses.Report
	err    error
}

func ask(ctx context.Context, c *ops.Client, broker int32, q uses.Query) (uses.Report, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	calls.Uses.PutQuery(&req.UnknownTags, q)
	resp, err := req.RequestWith(ctx, c.Broker(int(broker)))
	if err != nil {
		return uses.Report{}, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return uses.Report{}, err
	}

	text, err := calls.Uses.Get(&resp.UnknownTags)
	if err != nil {
		return uses.Report{}, err
	}
	return uses.DecodeReport([]byte(text))
}

// missing says why the response has no history, or is empty.
func (r *response) missing() string {
	switch {
	case errors.Is(r.err, calls.ErrAbsent):
		return fmt.Sprintf("broker %d keeps no client history: that needs Sluice 0.13", r.broker)
	case r.err != nil:
		return fmt.Sprintf("broker %d did not answer: %v", r.broker, r.err)
	case r.report.Off:
		return fmt.Sprintf("broker %d has %s=false", r.broker, config.ClientHistoryKey)
	}
	return ""
}

func sum(responses []response, now time.Time) History {
	slices.SortFunc(responses, func(a, b response) int { return cmp.Compare(a.broker, b.broker) })
	var rows [][]uses.Row
	var topics []uses.Topic
	for _, r := range responses {
		rows = append(rows, r.report.Rows)
		topics = append(topics, r.report.Topics...)
	}

	h := History{Rows: uses.Sum(slices.Concat(rows...)), Topics: sumTopics(topics), Coverage: coverageOf(responses, now)}
	h.Policy = sumPolicies(responses)
	h.GroupsHidden = slices.ContainsFunc(responses, func(r response) bool { return r.report.GroupsHidden })
	slices.SortFunc(h.Rows, uses.Busiest)
	h.Coverage.Merged = slices.ContainsFunc(h.Rows, func(r uses.Row) bool { return r.Merged || r.Unnamed })
	return h
}

func sumPolicies(responses []response) (sum *acl.Policy) {
	for _, r := range responses {
		if own := r.report.Policy; own != nil {
			sum = cmp.Or(sum, &acl.Policy{})
			sum.AllowIfNoACL = sum.AllowIfNoACL || own.AllowIfNoACL
			sum.SuperUsers = append(sum.SuperUsers, own.SuperUsers...)
		}
	}
	return sum
}

func sumTopics(all []uses.Topic) (sums []uses.Topic) {
	slices.SortFunc(all, func(a, b uses.Topic) int { return cmp.Compare(a.Name, b.Name) })
	for _, t := range all {
		if len(sums) == 0 || sums[len(sums)-1].Name != t.Name {
			sums = append(sums, t)
			continue
		}

		last := &sums[len(sums)-1]
		last.Use(t.LastMs, t.IdleMs)
		last.Job = cmp.Or(last.Job, t.Job)
		last.KnownMs = min(last.KnownMs, t.KnownMs) // A broker may still know a predecessor of the same name.
	}
	return sums
}
