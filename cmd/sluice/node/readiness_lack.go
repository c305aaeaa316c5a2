package node

import (
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// lack is what a broker that has not caught up knows about itself and the others.
type lack struct {
	behind   bool // a leader has records for it
	stranded bool // see standing
	silent   bool // a running node has not responded
	// nodeDown is true if a broker is down that is not drained. An ordered start may be waiting for this broker then.
	// A dedicated controller does not count, because it exhausts another disruption budget.
	nodeDown bool
	// lastResort is true if no other broker is ready, at least two are not, and no running one has a lower id.
	lastResort bool
}

// blocksReadiness reports whether the broker stays unready after catchUpWithin. A disruption budget takes readiness as the
// permission to stop another broker, so a missing response changes nothing.
//
// Clients bootstrap through a ready broker, so one broker is ready as a last resort. The others still exhaust the budget.
func (l lack) blocksReadiness(before bool) bool {
	if l.lastResort {
		return false
	}
	return l.behind || (l.stranded && !l.nodeDown) || (l.silent && before)
}

// noteLack records whether a running broker has records that this one lacks.
func (n *Node) noteLack(s standing, others []host.Result[standing]) {
	img, self := n.controller.Image(), n.controller.NodeID()
	l := lack{behind: s.Behind.N > 0, stranded: s.stranded, silent: len(s.silent) > 0}

	var brokers []kafkaproto.NodeID
	for _, o := range img.Nodes() {
		drained := img.BrokerConfig(strconv.Itoa(int(o.ID)))[config.DrainKey] == "true"
		if o.ID == self || !o.IsBroker() || (drained && !n.parts.Peers.Alive(o.ID)) {
			continue
		}
		l.nodeDown = l.nodeDown || !n.parts.Peers.Alive(o.ID)
		brokers = append(brokers, o.ID)
	}

	l.lastResort = isLastResort(self, brokers, others)
	n.lacksRecords.Store(l.blocksReadiness(n.lacksRecords.Load()))
}

// isLastResort takes the other brokers, and the responses of the nodes that are running.
func isLastResort(self kafkaproto.NodeID, brokers []kafkaproto.NodeID, running []host.Result[standing]) bool {
	precedes := func(r host.Result[standing]) bool {
		return slices.Contains(brokers, r.Node) && (r.Node < self || len(r.Value.Unready) == 0)
	}
	return len(brokers) >= 2 && !slices.ContainsFunc(running, precedes)
}

// lostOnlyHere reports whether a broker has lost its replica of a partition, while a running broker has an intact one.
func lostOnlyHere(p *meta.Partition, node kafkaproto.NodeID, alive func(kafkaproto.NodeID) bool) bool {
	isLost := func(r meta.Replica) bool { return r.Lost || r.State == meta.ReplicaHealing }
	supplies := func(r meta.Replica) bool { return !isLost(r) && r.State != meta.ReplicaAdding && alive(r.Node) }

	own, _ := p.ReplicaOn(node)
	return isLost(own) && slices.ContainsFunc(p.Replicas, supplies)
}
