package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/acl"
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
	// TopicsHidden is true if Topics omits any that the caller may not describe.
	TopicsHidden bool
}

// Read asks every broker. A broker that does not answer is in Coverage.Missing, and is no error. Without Describe on the
// cluster, the error is of kind ops.Denied.
func Read(ctx context.Context, c *ops.Client, q uses.Query) (History, error) {
	listed, err := c.Brokers(ctx)
	if err != nil {
		return History{}, err
	}
	if deadline, ok := ctx.Deadline(); ok { // A broker that hangs must leave time for the answer.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	replies, err := calls.SendAll(ctx, calls.Uses, c.Broker, listed.NodeIDs(), q)
	if err != nil {
		return History{}, err
	}
	return sum(replies, time.Now()), nil
}

func sum(responses []calls.Reply[uses.Report], now time.Time) History {
	slices.SortFunc(responses, func(a, b calls.Reply[uses.Report]) int { return cmp.Compare(a.Broker, b.Broker) })
	var rows [][]uses.Row
	var topics []uses.Topic
	for _, r := range responses {
		rows = append(rows, r.Value.Rows)
		topics = append(topics, r.Value.Topics...)
	}

	h := History{Rows: uses.Sum(withForwarded(slices.Concat(rows...))), Topics: sumTopics(topics), Coverage: coverageOf(responses, now)}
	h.Policy = sumPolicies(responses)
	h.GroupsHidden = slices.ContainsFunc(responses, func(r calls.Reply[uses.Report]) bool { return r.Value.GroupsHidden })
	h.TopicsHidden = slices.ContainsFunc(responses, func(r calls.Reply[uses.Report]) bool { return r.Value.TopicsHidden })
	slices.SortFunc(h.Rows, uses.Busiest)
	h.Coverage.Merged = slices.ContainsFunc(h.Rows, func(r uses.Row) bool { return r.Merged || r.Unnamed })
	return h
}

func sumPolicies(responses []calls.Reply[uses.Report]) (sum *acl.Policy) {
	for _, r := range responses {
		if own := r.Value.Policy; own != nil {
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
		last.ViewOf = cmp.Or(last.ViewOf, t.ViewOf)
		last.Job = cmp.Or(last.Job, t.Job)
		last.KnownMs = min(last.KnownMs, t.KnownMs) // A broker may still know a predecessor of the same name.
	}
	return sums
}

// withForwarded gives an HTTP request that one broker has forwarded to another the software of its caller, which only the
// first broker knows. It changes nothing if that user has had several programs on the host.
func withForwarded(rows []uses.Row) []uses.Row {
	forwardedAs := func(c uses.Client) uses.Client {
		c.ClientID = ""
		c.Software = ""
		c.Version = ""
		c.Cleartext = false
		return c
	}
	isHTTP := func(row *uses.Row) bool { return row.Listener == uses.HTTPListener && !row.Merged }

	callers, isAmbiguous := make(map[uses.Client]uses.Client), make(map[uses.Client]bool)
	for i := range rows {
		if row := &rows[i]; isHTTP(row) && row.ClientID == uses.HTTPClientID && row.Software != "" {
			key := forwardedAs(row.Client)
			other, seen := callers[key]
			isAmbiguous[key] = isAmbiguous[key] || (seen && other != row.Client)
			callers[key] = row.Client
		}
	}

	for i := range rows {
		row := &rows[i]
		if !isHTTP(row) || row.Software != "" || row.Cleartext {
			continue
		}
		key := forwardedAs(row.Client)
		if caller, known := callers[key]; known && !isAmbiguous[key] {
			caller.ClientID = row.ClientID
			row.Client = caller
		}
	}
	return rows
}
