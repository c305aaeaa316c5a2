package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// groupsProblem reports a node that ignores the groups of a token, although its settings or the ACLs rely on them.
func (n *Node) groupsProblem(nodes authz.Nodes) (p health.Problem, found bool) {
	p = health.Problem{Kind: "groups_unused"}
	reads, ignores := n.authn.ReadsGroups()
	hasLogin := n.o.Static.Get("sluice.console.oidc.issuer") != ""
	loginClaim, _, own := n.o.Static.Lookup("sluice.console.oidc.groups.claim")
	if !own {
		loginClaim = cmp.Or(n.o.Static.Get(authn.GroupsClaimKey), n.o.Static.Get("confluent.oauth.groups.claim.name"))
	}
	if nodes.Image.FeatureLevel() < feature.Level7 {
		p.Text = fmt.Sprintf("node %d has a groups claim, but Group: ACLs match nobody below feature level 7", nodes.Self)
		p.Remedy = "upgrade every broker, then run `sluice cluster upgrade`"
		return p, reads || hasLogin && loginClaim != ""
	}
	p.Text = fmt.Sprintf("the cluster has Deny ACLs for groups, but node %d accepts OAuth tokens without reading their groups", nodes.Self)
	p.Remedy = "set " + authn.GroupsClaimKey + " for every listener of every node, or delete these ACLs"
	return p, (ignores || hasLogin && loginClaim == "") && authz.GroupACLs(nodes.Image.ACLs(), acl.Deny) > 0
}

func (n *Node) authorizers() authz.Nodes {
	return authz.Nodes{Image: n.controller.Image(), Self: n.controller.NodeID(), Static: n.o.Static}
}

// authorizerCheck names the check of /readyz that a broker fails while it refuses its clients.
const authorizerCheck = "authorizer"

func (n *Node) authorizerChecks() []admin.Check {
	if !n.authorizers().RefusesClients() {
		return nil
	}

	text := fmt.Sprintf("%v, so this broker refuses its clients: %s", authz.ErrUnenforced, authz.UnenforcedRemedy(config.AuthorizerKey))
	return []admin.Check{{Name: authorizerCheck, Problem: text}}
}

// securityProblems reports where this node admits more than the other nodes, or more than it is meant to in the end.
func (n *Node) securityProblems() (all []health.Problem) {
	nodes := n.authorizers()
	add := func(p health.Problem) { all = append(all, p) }
	if n.cluster != nil && n.o.Static.Get(previousPeerKey) != "" {
		add(health.Problem{
			Kind:   "previous_peer_security",
			Text:   fmt.Sprintf("node %d still accepts peers with the previous security settings", nodes.Self),
			Remedy: "once every node has the new settings, remove " + previousPeerKey + " with a rolling restart",
		})
	}
	own := n.o.Static.Authorization()
	if p, ok := n.groupsProblem(nodes); ok && own.Enabled {
		add(p)
	}
	if nodes.Unenforced() {
		add(health.Problem{
			Kind:   "authorizer_missing",
			Text:   fmt.Sprintf("%v on node %d, so it serves only the other nodes' super users", authz.ErrUnenforced, nodes.Self),
			Remedy: authz.UnenforcedRemedy(config.AuthorizerKey) + "; then restart the node",
		})
	} else if !own.Enabled && nodes.Lacking() {
		add(health.Problem{
			Kind: "authorizer_missing", Text: nodes.WhyLacking() + ", so it enforces no ACLs",
			Remedy: fmt.Sprintf("give node %d the authorizer.class.name and super.users of the other nodes, and restart it; "+
				"to turn ACLs off, set an empty authorizer.class.name on all nodes and finalize any upgrade", nodes.Self),
		})
	}
	for _, other := range nodes.Image.Nodes() {
		theirs := other.Authorizer
		if !own.Enabled || theirs == nil || other.ID == nodes.Self {
			continue
		}
		p := health.Problem{Kind: "authorizer_differs", Remedy: "give all nodes the same super.users and allow.everyone.if.no.acl.found, and restart them"}
		if own.AllowIfNoACL && !theirs.AllowIfNoACL {
			p.Severity, p.Text = health.Error, fmt.Sprintf("node %d has allow.everyone.if.no.acl.found=true, but node %d does not", nodes.Self, other.ID)
		} else if slices.ContainsFunc(own.SuperUsers, func(user string) bool { return !slices.Contains(theirs.SuperUsers, user) }) {
			p.Severity, p.Text = health.Warning, fmt.Sprintf("node %d has a super user that node %d lacks, who therefore needs ACLs to "+
				"administer the cluster", nodes.Self, other.ID)
		} else {
			continue
		}
		return append(all, p)
	}
	return all
}

// jobProblems describes the jobs that are stopped or have no author.
func jobProblems(jobs []authors.Job) (all []health.Problem) {
	var unchecked []string
	for _, j := range jobs {
		if j.Stopped != "" {
			all = append(all, health.Problem{Kind: "author_denied", Text: j.State(), Remedy: authors.Remedy})
		} else if j.Author == "" {
			unchecked = append(unchecked, j.String())
		}
	}
	if len(unchecked) > 0 {
		all = append(all, health.Problem{
			Kind: "no_author", Remedy: "record one with sluice acl take-over --no-author",
			Text: fmt.Sprintf("no author is recorded for %s, so no revocation stops that work", wording.SomeOf(unchecked)),
		})
	}
	return all
}
