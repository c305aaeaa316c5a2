package quorum

import (
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// Verdict is the active controller's comparison of the voters with those that it intends.
type Verdict struct {
	// NoMajority means that too few voters have caught up to commit a change.
	NoMajority bool `json:"noMajority,omitempty"`
	// Changing means that the voters are not yet the intended ones.
	Changing bool `json:"changing,omitempty"`
	// Awaited are the intended voters that have no vote yet, or have not caught up.
	Awaited []kafkaproto.NodeID `json:"awaited,omitempty"`
	// Rack is a rack without which the voters have no majority. It is empty unless the cluster has nodes outside of it.
	Rack string `json:"rack,omitempty"`
}

// replicationReporter is the part of engine.Partition that a verdict needs in addition to Partition.
type replicationReporter interface {
	Replication() (engine.Replication, bool)
}

var _ replicationReporter = (*engine.Partition)(nil)

// Verdict returns the zero value unless this node is the active controller. Unlike Quorum, it waits for no disk and no peer.
func (c *Controller) Verdict() Verdict {
	if c.rep == nil || !c.Leadership().Leading {
		return Verdict{}
	}
	return c.verdict()
}

func (c *Controller) verdict() Verdict {
	p, ok := c.rep.p.(replicationReporter)
	if !ok {
		return Verdict{}
	}
	replication, _ := p.Replication() // Until the leader is ready, no voter has caught up.
	return judge(c.Image(), c.rep.p.Members(), c.identity.NodeID, replication.CaughtUp)
}

// judge takes the nodes whose voters have caught up.
func judge(img *meta.Image, members engine.Members, self kafkaproto.NodeID, caughtUp []kafkaproto.NodeID) Verdict {
	nodes, intended := img.Nodes(), 0
	v := Verdict{NoMajority: !members.Joint && 2*len(caughtUp) <= len(members.Voters), Changing: members.Joint}
	for _, r := range placeReplicas(nodes, members, self, img.FeatureLevel()) {
		if r.Learner {
			continue
		}
		votes := slices.Contains(members.Voters, r.ID)
		if intended++; !votes || !slices.Contains(caughtUp, r.Node) {
			v.Awaited = append(v.Awaited, r.Node)
		}
		v.Changing = v.Changing || !votes
	}
	v.Changing = v.Changing || intended != len(members.Voters)
	var racks []string
	for _, n := range nodes {
		if slices.Contains(members.Voters, ReplicaID(n.Directory)) {
			racks = append(racks, n.Rack)
		}
	}
	rack := decisiveRack(racks)
	if !v.Changing && slices.ContainsFunc(nodes, func(n *meta.Node) bool { return n.Rack != rack }) {
		v.Rack = rack
	}
	return v
}
