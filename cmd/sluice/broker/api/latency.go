package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
)

// tagLatency adds the recent produce latency to a DescribeCluster response, if the request asks for it.
func (b *Broker) tagLatency(r *Request, request, response *kmsg.Tags) {
	if b.Node == nil || !calls.Latency.Has(request) {
		return
	}

	report := calls.LatencyReport{Denied: !r.permits(acl.Describe, acl.Cluster())}
	if !report.Denied {
		report.Latency = b.Node.Latency()
		mayDescribe := func(topic string) bool { return r.permits(acl.Describe, acl.Topic(topic)) }
		if s := report.Latency.Slowed; s != nil {
			s.Restrict(mayDescribe)
		}
		if w := report.Latency.SmallBatches; w != nil {
			w.Restrict(mayDescribe)
		}
		report.RoundTrips = b.Node.RoundTrips()
	}
	calls.Latency.Put(response, report)
}
