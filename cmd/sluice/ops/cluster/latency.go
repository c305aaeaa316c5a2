package cluster

import (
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

// BrokerLatency is the recent produce latency of one broker.
type BrokerLatency struct {
	Broker int32 `json:"broker"`
	activity.Latency
	// RoundTrips omits the nodes that are down.
	RoundTrips []activity.RoundTrip `json:"round_trips,omitempty"`
}

// Latencies returns the latency of those brokers that report it, and an error for each of the others.
func Latencies(ctx context.Context, c *ops.Client, brokers []int32) (all []BrokerLatency, missing []error) {
	reports := make([]calls.LatencyReport, len(brokers))
	errs := make([]error, len(brokers))
	task.Parallel(context.WithoutCancel(ctx), len(brokers), func(i int) { reports[i], errs[i] = askLatency(ctx, c, brokers[i]) })

	for i, id := range brokers {
		switch {
		case reports[i].Denied:
			return nil, []error{ops.Codef(ops.Denied, kerr.ClusterAuthorizationFailed, "the Describe permission on the cluster is missing")}
		case errors.Is(errs[i], calls.ErrAbsent):
			missing = append(missing, fmt.Errorf("broker %d does not report its latency: only Sluice does", id))
		case errs[i] != nil:
			missing = append(missing, fmt.Errorf("the latency of broker %d is missing: %w", id, errs[i]))
		default:
			all = append(all, BrokerLatency{Broker: id, Latency: reports[i].Latency, RoundTrips: reports[i].RoundTrips})
		}
	}
	return all, missing
}

// BatchAdvice returns a sentence for each producer that its small batches hold back on any of the brokers.
func BatchAdvice(all []BrokerLatency) []string {
	var advice []string
	for _, l := range all {
		if l.SmallBatches == nil {
			continue
		}

		for _, client := range l.SmallBatches.Clients {
			advice = append(advice, client.String()+" is held back by small batches that are full; raise its batch.size, for example to 262144")
		}
	}

	slices.Sort(advice)
	return slices.Compact(advice)
}

func askLatency(ctx context.Context, c *ops.Client, broker int32) (calls.LatencyReport, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	calls.Latency.Ask(&req.UnknownTags)

	resp, err := req.RequestWith(ctx, c.Broker(int(broker)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return calls.LatencyReport{}, err
	}
	return calls.Latency.Get(&resp.UnknownTags)
}
