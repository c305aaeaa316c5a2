package node

import (
	"context"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/kafkaproto"
)

// openGateway lets HTTP callers of this broker and of its peers reach the Kafka server.
func (n *Node) openGateway() *delegate.Gateway {
	g := &delegate.Gateway{Broker: n.broker, Server: n.server, Address: n.address()}
	n.gateway.Store(g)
	return g
}

func (n *Node) serveDelegated(ctx context.Context, _ kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
	if g := n.gateway.Load(); g != nil {
		return g.Serve(ctx, body)
	}
	return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "this broker is starting")
}
