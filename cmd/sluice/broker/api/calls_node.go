package api

import (
	"context"
	"net"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) selfReport(r *Request, _ calls.Empty) calls.SelfReport {
	self := calls.SelfReport{Node: int32(b.NodeID), Client: r.Conn.RemoteAddr().String(), Unready: b.Node.Unready()}
	if !b.controllerEndpoint.serves(r.Conn) {
		host, port := b.ownAddress(r.Conn)
		self.Advertised = net.JoinHostPort(host, strconv.Itoa(int(port)))
	}
	return self
}

func (b *Broker) nodeReport(r *Request, node int32) calls.NodeReport {
	report, err := b.Node.Report(connContext{context.Background(), r.Conn}, kafkaproto.NodeID(node))
	if err != nil {
		report.Missing = []string{err.Error()}
	}
	return report
}

func (b *Broker) latencyReport(r *Request, _ calls.Empty) calls.LatencyReport {
	report := calls.LatencyReport{Latency: b.Node.Latency(), RoundTrips: b.Node.RoundTrips()}
	visible := func(topic string) bool { return !r.hides(topic) }
	if s := report.Latency.Slowed; s != nil {
		s.Restrict(visible)
	}
	if w := report.Latency.SmallBatches; w != nil {
		w.Restrict(visible)
	}
	return report
}
