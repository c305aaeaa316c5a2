package node

import (
	"context"
	"net"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// apiNode implements api.Node.
type apiNode struct{ n *Node }

// Problems leaves out a controller that does not respond. The client sees that it is down.
func (h apiNode) Problems(ctx context.Context, withControllers bool) []health.Problem {
	if r := h.n.rehearsal.Load(); len(r.problems()) > 0 { // The operator may just have fixed them.
		r.refresh(ctx, rehearsalPatience)
	}
	all := h.n.problems()
	if withControllers {
		for _, s := range h.n.askNodes(ctx, -1, func(o *meta.Node) bool { return !o.IsBroker() }) {
			all = append(all, s.Value.Problems...)
		}
	}
	return all
}

func (h apiNode) Activity(ctx context.Context, q activity.Query) activity.Report {
	return h.n.admin.ClusterActivity(ctx, q)
}

func (h apiNode) Report(ctx context.Context, node kafkaproto.NodeID) (calls.NodeReport, error) {
	return methodReport.Call(ctx, h.n.parts.Peers, node, struct{}{})
}

func (h apiNode) ValidateTLS(dynamic map[string]string, set []string) error {
	return h.n.listeners.validate(dynamic, set)
}

func (h apiNode) IsContainerHost(client net.IP) bool {
	return h.n.advertise.network.isContainerHost(client)
}

func (h apiNode) Obstacles(ctx context.Context) []string { return h.n.obstacles(ctx) }
func (h apiNode) Unready() []string                      { return h.n.unready() }
func (h apiNode) Latency() activity.Latency              { return h.n.writes.latency() }
func (h apiNode) RoundTrips() []activity.RoundTrip       { return h.n.roundTrips() }
