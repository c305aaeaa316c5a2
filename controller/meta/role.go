package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Role is a node's process.roles.
type Role string

const (
	// RoleCombined hosts partitions and may vote on the metadata. Below feature level 6 every node has this role.
	RoleCombined Role = ""
	// RoleBroker hosts partitions, and votes only in a cluster without dedicated controllers.
	RoleBroker Role = "BROKER"
	// RoleController is a dedicated controller: it hosts no partitions and is not listed to clients.
	RoleController Role = "CONTROLLER"
)

// IsBroker reports whether the node hosts partitions and serves clients.
func (n *Node) IsBroker() bool { return n.Role != RoleController }

// Brokers returns Nodes without the dedicated controllers. The slice must not be changed.
func (i *Image) Brokers() []*Node {
	dedicated := func(n *Node) bool { return !n.IsBroker() }
	if !slices.ContainsFunc(i.nodes, dedicated) {
		return i.nodes
	}
	return slices.DeleteFunc(slices.Clone(i.nodes), dedicated)
}

// checkRole rejects a registration whose role the node cannot take.
func (e *execution) checkRole(id kafkaproto.NodeID, role Role) error {
	switch role {
	case RoleCombined, RoleBroker:
		return nil
	case RoleController:
		if e.image.stands(id) {
			return kafkaproto.Faultf(kerr.InvalidRequest, "node %d has replicas, so it cannot have process.roles=controller: "+
				"start it as a broker and run `sluice cluster drain %[1]d` first", id)
		}
		return e.image.FeatureLevel().Require(feature.Level6, "process.roles=controller")
	}
	return kafkaproto.Faultf(kerr.InvalidRequest, "unknown node role %.40q", role)
}
