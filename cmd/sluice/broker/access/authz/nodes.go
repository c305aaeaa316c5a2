package authz

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// checkNodesKey is the setting that turns Nodes.Veto off.
const checkNodesKey = "sluice.authorizer.check.nodes"

// Nodes compares the authorizer settings of a node with those that the other nodes have registered. Any node can change
// the metadata of all, so the strictest counts. A node that is down counts too, or stopping it would lift its ACLs.
type Nodes struct {
	Image  *meta.Image
	Self   kafkaproto.NodeID
	Static *config.Static
}

// Lacking reports whether a node without an authorizer must assume that the cluster has one. Below level 7 nodes do not
// register their settings, and only a dedicated controller assumes it, because clients can use the brokers instead.
func (n Nodes) Lacking() bool {
	return n.enforcer() != nil || n.Image.FeatureLevel() < feature.Level7 && n.Image.ACLs().Len() > 0 && n.Static.IsDedicatedController()
}

// WhyLacking explains a true result of Lacking.
func (n Nodes) WhyLacking() string {
	if other := n.enforcer(); other != nil {
		return fmt.Sprintf("node %d has no authorizer, but node %d has one", n.Self, other.ID)
	}
	return fmt.Sprintf("controller %d has no authorizer, but the cluster has ACLs", n.Self)
}

func (n Nodes) enforcer() *meta.Node {
	for _, other := range n.Image.Nodes() {
		if other.Authorizer != nil && other.ID != n.Self {
			return other
		}
	}
	return nil
}

// trustsAnonymous reports whether the principal is the anonymous user, not blocked, and a super user of every other node with an
// authorizer. The clients of an open port then keep their access during the rolling restart that turns the authorizer on or off.
func (n Nodes) trustsAnonymous(principal acl.Principal) bool {
	name := authn.Anonymous.String()
	if principal.String() != name || n.enforcer() == nil || n.Image.ACLs().Blocked(name) != nil {
		return false
	}

	for _, other := range n.Image.Nodes() {
		if other.Authorizer != nil && other.ID != n.Self && !slices.Contains(other.Authorizer.SuperUsers, name) {
			return false
		}
	}
	return true
}

// Administrative reports whether an operation changes the cluster or reveals a credential.
func Administrative(op acl.Operation, resource acl.Resource) bool {
	switch op {
	case acl.Create, acl.Delete, acl.Alter, acl.AlterConfigs, acl.ClusterAction, acl.CreateTokens, acl.DescribeTokens:
		return true
	}
	return resource.Type == acl.TypeDelegationToken
}

// Veto returns an error if the operation is administrative and this node must reject it, although its own authorizer
// allows it. own is nil if the node has no authorizer.
func (n Nodes) Veto(own *Authorizer, actor audit.Actor, op acl.Operation, resource acl.Resource) error {
	if !Administrative(op, resource) || n.Static.Get(checkNodesKey) == "false" {
		return nil
	}
	if own == nil {
		if n.Lacking() && !n.trustsAnonymous(actor.Principal) {
			return fmt.Errorf("%s, so it serves no administrative request: use another node, or set authorizer.class.name or %s=false on it",
				n.WhyLacking(), checkNodesKey)
		}
		return nil
	}
	for _, other := range n.Image.Nodes() {
		if other.Authorizer == nil || other.ID == n.Self {
			continue
		}
		policy := acl.Policy{SuperUsers: other.Authorizer.SuperUsers, AllowIfNoACL: other.Authorizer.AllowIfNoACL}
		if !policy.Decide(n.Image.ACLs(), actor.Principal.Request(actor.Addr, op, resource)).Allowed {
			return fmt.Errorf("the super.users and allow.everyone.if.no.acl.found of node %d do not allow %s: give all nodes the same "+
				"values, add an ACL for it, or set %s=false on node %d", other.ID, op, checkNodesKey, n.Self)
		}
	}
	return nil
}
