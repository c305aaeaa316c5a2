package cluster

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

// NodeView applies the rules of View.Health to what one node knows without a request, for /readyz and the metrics.
type NodeView struct {
	view     View
	self     int32
	unheard  map[int32]bool // brokers that the node does not hear, although they are not fenced
	warned   [2]string      // the topic and the remedy of the last warning, which further partitions need not repeat
	Problems []health.Problem
}

// NewNodeView begins with the problems of the nodes and of the controller quorum.
func NewNodeView(img *meta.Image, self kafkaproto.NodeID, hears func(kafkaproto.NodeID) bool, verdict quorum.Verdict) *NodeView {
	n := &NodeView{view: View{Sluice: true, verdict: verdict}, self: int32(self), unheard: make(map[int32]bool)}
	v := &n.view
	for _, o := range img.Nodes() {
		id, state := int32(o.ID), Up
		if o.Fenced || !hears(o.ID) {
			state, n.unheard[id] = Fenced, !o.Fenced
		}
		if !o.IsBroker() {
			v.Controllers = append(v.Controllers, ControllerStatus{ID: id, State: state})
		} else if v.Brokers = append(v.Brokers, Broker{ID: id, State: state}); state != Up {
			n.Add("broker_fenced", fmt.Sprintf("broker %d is down or fenced", id))
		}
	}
	for _, s := range v.controllerSymptoms() {
		n.Add(s.Kind, s.Text)
	}
	for _, s := range append(v.warnings(), v.quorumWarnings()...) {
		n.Problems = append(n.Problems, health.Problem{Kind: s.Kind, Text: s.Text, Remedy: askHealth})
	}
	return n
}

// askHealth is the remedy of these problems, because the right action depends on the views of all brokers.
const askHealth = "run sluice cluster health"

// Add adds an error.
func (n *NodeView) Add(kind, text string, partitions ...string) {
	n.Problems = append(n.Problems, health.Problem{Kind: kind, Text: text, Topics: partitions, Remedy: askHealth})
}

// AddPartition adds the problems of a partition, of which p has the exported fields. Only its leader knows its replicas, but
// every node reports that it has no leader, because its brokers may all be down.
func (n *NodeView) AddPartition(p *Partition, t *meta.Topic, minISR int, state calls.ReplicaState) {
	assigned := &t.Partitions[p.Number]
	p.adding, p.removing, p.minISR, p.internal, p.state = ids(assigned.Adding()), ids(assigned.Removing()), minISR, t.Internal, state
	if p.Leaderless() || p.Leader == n.self {
		if kind := n.view.classify(p); kind != "" {
			n.Add(kind, "partitions are "+partitionStates[kind], p.String())
		}
	}
	if p.Leaderless() && slices.ContainsFunc(p.Replicas, func(id int32) bool { return n.unheard[id] }) {
		n.Add(leaderUnknown, fmt.Sprintf("node %d does not hear the brokers that may lead partitions", n.self), p.String())
	}
	if len(n.view.Brokers) <= 1 {
		return
	}
	if remedy := n.view.fragility(p); remedy != "" && n.warned != [2]string{p.Topic, remedy} {
		n.warned = [2]string{p.Topic, remedy}
		n.Problems = append(n.Problems, health.Problem{
			Kind: noFaultTolerance, Text: "topics cannot tolerate a broker failure", Remedy: remedy, Topics: []string{p.Topic},
		})
	}
}

func ids(nodes []kafkaproto.NodeID) (all []int32) {
	for _, n := range nodes {
		all = append(all, int32(n))
	}
	return all
}
