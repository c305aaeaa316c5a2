package authz

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// ErrUnenforced means that ACLs or blocks are stored, and nobody has chosen whether this node enforces them.
var ErrUnenforced = errors.New("ACLs are stored, but " + config.AuthorizerKey + " is not set")

// UnenforcedRemedy returns both ways to start on stored ACLs, with the key spelt as the user must write it.
func UnenforcedRemedy(key string) string {
	return fmt.Sprintf("to enforce them, set %s=%s and a super user; to allow every client everything, set %[1]s= with an empty value",
		key, config.StandardAuthorizer)
}

// Unenforced reports whether ACLs or blocks are stored although this node has no setting for an authorizer. An empty
// value is a choice to ignore them.
func (n Nodes) Unenforced() bool { return n.Image.ACLs().Len() > 0 && n.Static.LacksAuthorizerChoice() }

// CheckStart returns ErrUnenforced unless another node has an authorizer. A rolling restart may be turning it on then,
// and cannot reach this node unless it runs. It replicates meanwhile, and Exclude keeps its clients out.
func (n Nodes) CheckStart() error {
	if n.Unenforced() && n.enforcer() == nil {
		return fmt.Errorf("%w: %s", ErrUnenforced, UnenforcedRemedy(config.AuthorizerKey))
	}
	return nil
}

// Exclude returns an error if the ACLs are Unenforced, unless every node with an authorizer lists the principal as a super user.
func (n Nodes) Exclude(principal acl.Principal) error {
	if !n.Unenforced() {
		return nil
	}

	name := principal.String()
	lacksUser := func(other *meta.Node) bool {
		return other.Authorizer != nil && !slices.Contains(other.Authorizer.SuperUsers, name)
	}
	if n.enforcer() != nil && !slices.ContainsFunc(n.Image.Nodes(), lacksUser) && n.Image.ACLs().Blocked(name) == nil {
		return nil
	}
	return fmt.Errorf("%w on node %d, so it serves only the other nodes' super users: use another broker", ErrUnenforced, n.Self)
}

// RefusesClients reports whether this node is a broker that serves no ordinary client, because the ACLs are Unenforced.
func (n Nodes) RefusesClients() bool {
	return n.Unenforced() && !n.Static.IsDedicatedController() && !n.hasOnlySuperUsers(n.Image.Node(n.Self))
}

// Refusing returns this broker if it refuses its clients, and the others that may. A registration does not tell a missing
// setting from an empty one, so only another broker's heartbeats confirm it.
func (n Nodes) Refusing() []kafkaproto.NodeID {
	if n.Image.ACLs().Len() == 0 {
		return nil
	}

	var refusing []kafkaproto.NodeID
	for _, node := range n.Image.Nodes() {
		there := Nodes{Image: n.Image, Self: node.ID}
		isMixed := there.enforcer() != nil || n.Unenforced()
		mayRefuse := node.IsBroker() && node.Authorizer == nil && isMixed && !there.hasOnlySuperUsers(node)
		if mayRefuse && (node.ID != n.Self || n.Unenforced()) {
			refusing = append(refusing, node.ID)
		}
	}
	return refusing
}

// hasOnlySuperUsers reports whether every client of a node is anonymous, and so a super user, as while an open cluster is secured.
func (n Nodes) hasOnlySuperUsers(node *meta.Node) bool {
	mayAuthenticate := func(e meta.Endpoint) bool { return e.Protocol != "PLAINTEXT" }
	return node != nil && !slices.ContainsFunc(node.Endpoints, mayAuthenticate) && n.trustsAnonymous(authn.Anonymous)
}
