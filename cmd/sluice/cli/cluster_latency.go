package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

func (e *env) clusterLatencyCommand() *cobra.Command {
	var form string
	cmd := &cobra.Command{
		Use:   "latency",
		Short: "Show why writes are slow: produce latency and its parts, by broker",
		Long: `Covers the produce requests of about the last 30 seconds, from their arrival at the broker.
MEAN is the sum of five parts. SYNC is the wait for the broker's own disk, and REPLICAS the further wait for
followers. QUOTA is the delay that a quota imposes on the client. OTHER is the rest, such as validation, a lack of
CPU, or an election. ADMISSION is the wait of heavy writers while the disk or the followers have enough to do.
SLOWED then names the cause (disk, cpu_limit, replication or catch_up), and the heaviest client and topic. Both columns
appear only if writers have waited.
DISK is the mean duration of one sync, including those that the broker makes as a follower.
NETWORK is the round trip to each other node, as node:time. A replicated write takes at least one.
A note names a producer that a larger batch.size would speed up.
The command fails if a listed broker does not report, after it has shown the others.`,
		Example: `  sluice cluster latency
  sluice cluster latency -b broker-1:9092
  sluice cluster latency -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.admin(func(ctx context.Context, c *client) error { return e.showLatency(ctx, c.service(), form) })
		},
	}
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) showLatency(ctx context.Context, c *ops.Client, form string) error {
	listed, err := c.Brokers(ctx)
	if err != nil {
		return err
	}

	ctx, cancel := ops.Optional(ctx) // A broker that hangs must not hide the others.
	defer cancel()
	all, errs := cluster.Latencies(ctx, c, slices.Sorted(slices.Values(listed.NodeIDs())))
	if len(all) > 0 {
		errs = append(errs, show(e, form, latencyListing(all), all))
	}
	for _, advice := range cluster.BatchAdvice(all) {
		e.say("note: %s", advice)
	}
	return errors.Join(errs...)
}

func latencyListing(all []cluster.BrokerLatency) listing[cluster.BrokerLatency] {
	type row = cluster.BrokerLatency
	broker := func(l row) string { return fmt.Sprint(l.Broker) }
	table := listing[row]{
		name: broker,
		columns: []column[row]{
			{head: "BROKER", cell: broker},
			{head: "REQUESTS", cell: func(l row) string { return fmt.Sprint(l.Requests) }},
			{head: "P99", cell: func(l row) string { return boundText(l.Latency) }},
			{head: "MEAN", cell: func(l row) string { return latencyText(l.MeanMs, l.Requests) }},
			{head: "SYNC", cell: func(l row) string { return latencyText(l.SyncMs, l.Requests) }},
			{head: "REPLICAS", cell: func(l row) string { return latencyText(l.ReplicasMs, l.Requests) }},
			{head: "QUOTA", cell: func(l row) string { return latencyText(l.QuotaMs, l.Requests) }},
			{head: "OTHER", cell: func(l row) string { return latencyText(l.OtherMs, l.Requests) }},
			{head: "DISK", cell: func(l row) string { return latencyText(l.DiskSyncMs, l.DiskSyncs) }},
			{head: "NETWORK", cell: func(l row) string { return roundTripsText(l.RoundTrips) }},
		},
	}

	if slices.ContainsFunc(all, func(l row) bool { return l.Slowed != nil || l.AdmissionMs >= 0.5 }) {
		table.columns = append(table.columns,
			column[row]{head: "ADMISSION", cell: func(l row) string { return latencyText(l.AdmissionMs, l.Requests) }},
			column[row]{head: "SLOWED", cell: func(l row) string { return cmp.Or(l.Slowed.Text(), "-") }})
	}
	return table
}

func roundTripsText(all []activity.RoundTrip) string {
	if len(all) == 0 {
		return "-"
	}

	texts := make([]string, len(all))
	for i, r := range all {
		texts[i] = fmt.Sprintf("%d:%s", r.Node, r.Text())
	}
	return strings.Join(texts, ",")
}

func latencyText(ms float64, samples int64) string {
	if samples == 0 {
		return "-"
	}
	return wording.ExactMillis(int64(math.Round(ms)))
}

func boundText(l activity.Latency) string {
	switch {
	case l.Requests == 0:
		return "-"
	case l.P99Ms < 0:
		return ">30s"
	}
	return "<=" + latencyText(max(l.P99Ms, 1), l.Requests)
}
