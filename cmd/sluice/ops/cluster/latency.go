package cluster

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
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
	replies, err := calls.SendAll(ctx, calls.Latency, c.Broker, brokers, calls.Empty{})
	if err != nil {
		return nil, []error{err}
	}

	for _, r := range replies {
		if r.Err != nil {
			missing = append(missing, r.Err)
		} else {
			all = append(all, BrokerLatency{Broker: r.Broker, Latency: r.Value.Latency, RoundTrips: r.Value.RoundTrips})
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
