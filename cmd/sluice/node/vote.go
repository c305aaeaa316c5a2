package node

import (
	"context"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

// votersWithin is how long a stopping voter waits for a change of the voters, which may need its vote.
// A change takes a few commits, so it need not follow the distance.
const votersWithin = 10 * time.Second

// votersChange reports whether the metadata's voters are being changed, and this node is one of them or the change may
// still count it. told is closed once the active controller has responded to the shutdown.
func (n *Node) votersChange(told <-chan struct{}) bool {
	select {
	case <-told:
	default:
		return false
	}
	q, err := n.controller.Quorum()
	votes := slices.ContainsFunc(q.Replicas, func(r quorum.QuorumReplica) bool { return r.Node == n.controller.NodeID() && r.Votes })
	return err == nil && q.Verdict.Changing && (votes || len(q.Verdict.Awaited) == 0)
}

// awaitVoters waits until the change is complete. There is no active controller for a moment if leadership moves with the vote.
func (n *Node) awaitVoters(ctx context.Context) {
	done := false
	until(ctx, votersWithin, func() bool {
		q, err := n.controller.Quorum()
		done = err == nil && !q.Verdict.Changing
		down := slices.ContainsFunc(q.Verdict.Awaited, func(id kafkaproto.NodeID) bool {
			return id != n.controller.NodeID() && !n.cluster.member.Load().Alive(id)
		})
		return done || down || err != nil && !n.cluster.member.Load().Quorum()
	})
	if !done {
		n.o.Logger.Warn("stopping before the change of the controller voters is complete; start this node again if the cluster has no controller")
	}
}
