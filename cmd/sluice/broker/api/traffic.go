package api

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
)

func (b *Broker) trafficReport(r *Request, _ calls.Empty) calls.TrafficReport {
	traffic, err := b.Peers.Traffic(connContext{context.Background(), r.Conn})
	if err != nil {
		return calls.TrafficReport{Error: err.Error()}
	}

	report := calls.TrafficReport{
		Enabled: traffic.Enabled, SaturatedMs: make(map[int32]int64), Topics: make(map[string]map[int32]calls.PartitionRates),
	}
	for broker, lasted := range traffic.Saturated {
		report.SaturatedMs[int32(broker)] = lasted.Milliseconds()
	}

	img := b.Controller.Image()
	for _, p := range traffic.Partitions {
		t := img.TopicByID(p.ID.Topic)
		if t == nil || !r.permits(acl.Describe, acl.Topic(t.Name)) {
			continue
		}
		if report.Topics[t.Name] == nil {
			report.Topics[t.Name] = make(map[int32]calls.PartitionRates)
		}
		report.Topics[t.Name][p.ID.Partition] = calls.PartitionRates{p.In, p.Out, p.LastingIn, p.LastingOut}
	}
	return report
}
