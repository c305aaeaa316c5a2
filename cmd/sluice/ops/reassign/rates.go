package reassign

import (
	"context"
	"errors"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// Rates is the traffic as the active controller knows it. The zero value knows none.
type Rates struct {
	// Problem says why a cluster that should know its traffic has not reported it.
	Problem string

	known  bool
	report calls.TrafficReport
}

// ReadRates asks for the traffic. Apache Kafka and a single node report none.
func ReadRates(ctx context.Context, v *cluster.View) Rates {
	if !v.Sluice {
		return Rates{}
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	report, err := calls.Traffic.Send(ctx, v.Source, calls.Empty{})
	if err != nil && !errors.Is(err, calls.ErrAbsent) {
		return Rates{Problem: err.Error()}
	}
	return Rates{Problem: report.Error, known: err == nil && report.Error == "", report: report}
}

// describe gives a plan's input the rates and the rule that the controller has.
func (r Rates) describe(c *placement.Cluster, limits *placement.Limits) {
	if !r.report.Enabled {
		limits.SmallRate = 0
	}

	for i := range c.Brokers {
		c.Brokers[i].Saturated = units.Duration(r.report.SaturatedMs[int32(c.Brokers[i].ID)], time.Millisecond)
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		v := r.report.Topics[p.Topic][p.ID.Partition]
		p.In, p.Out = float64(v[0]), float64(v[1])
		p.LastingIn, p.LastingOut = float64(v[2]), float64(v[3])
	}
}
