package access

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/aclwire"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Grant describes a set of ACLs.
type Grant struct {
	Principals, Hosts  []string // no hosts means all
	Resources          []acl.Resource
	Operations         []acl.Operation
	Deny, Prefixed     bool
	Producer, Consumer bool // add the operations of that role
	Existing           bool // the ACLs are to be removed, so their names need not be fit for new ones
	FromFlags          bool // errors name command-line flags
}

func (g Grant) term(flag, plain string) string {
	if g.FromFlags {
		return flag
	}
	return plain
}

// Applies reports whether an ACL for an operation has an effect on a type of resource. As in Kafka, Delete on the cluster
// covers the deletion of any topic, although it is not among the cluster's authorized operations.
func Applies(op acl.Operation, t acl.ResourceType) bool {
	return op == acl.All || op == acl.Delete && t == acl.TypeCluster || slices.Contains(t.Operations(), op)
}

func (g Grant) operationsOn(t acl.ResourceType) ([]acl.Operation, error) {
	operations := slices.Clone(g.Operations)
	if g.Producer && (t == acl.TypeTopic || t == acl.TypeTransactionalID) {
		operations = append(operations, acl.Write)
	}
	if g.Producer && t == acl.TypeTopic {
		operations = append(operations, acl.Create)
	}
	if g.Consumer && (t == acl.TypeTopic || t == acl.TypeGroup) {
		operations = append(operations, acl.Read)
	}
	if len(operations) == 0 || slices.ContainsFunc(operations, func(op acl.Operation) bool { return !Applies(op, t) }) {
		return nil, ops.Errorf(ops.Invalid, "a %s resource needs %s All or some of %v", t,
			g.term("--operation with", "the operation"), t.Operations())
	}
	slices.Sort(operations)
	return slices.Compact(operations), nil
}

// validate rejects ACLs that a broker would store but that could never match.
func (g Grant) validate() error {
	if len(g.Principals) == 0 || len(g.Resources) == 0 {
		return ops.Errorf(ops.Invalid, "an ACL needs a principal and a resource")
	}
	for _, principal := range g.Principals {
		_, name, _ := strings.Cut(principal, ":")
		if err := cmp.Or(checkPrincipal(principal), g.newName("principal", name)); err != nil {
			return err
		}
	}
	for _, host := range g.Hosts {
		if _, err := netip.ParseAddr(host); err != nil && host != acl.Wildcard && !strings.Contains(host, "/") {
			return ops.Errorf(ops.Invalid, "%s %q is not an IP address or CIDR block", g.term("--host", "host"), host)
		}
	}
	for _, r := range g.Resources {
		if err := g.checkName(r); err != nil {
			return err
		}
		if r.Name == acl.Wildcard && g.Prefixed || r.Name != acl.Wildcard && r.Type == acl.TypeTopic && strings.ContainsAny(r.Name, "*,") {
			return ops.Errorf(ops.Invalid, "%q would match nothing: give %s, or '*' alone", r.Name,
				g.term("one name per flag, a prefix with --prefixed", "one name, a prefix"))
		}
	}
	return nil
}

// checkName accepts a prefix that ends in a space, which can be the middle of the name of a group.
func (g Grant) checkName(r acl.Resource) error {
	if g.Prefixed && r.Type != acl.TypeTopic {
		return g.newName("prefix", cmp.Or(strings.TrimRight(r.Name, " "), r.Name))
	}
	return g.newName("resource", r.Name)
}

func (g Grant) newName(kind, name string) error {
	if g.Existing {
		return nil
	}
	return input.NewName(kind, name)
}

// Warnings explains why the ACLs of a valid grant may not be enough, or may apply to no client.
func (g Grant) Warnings() (warnings []string) {
	isGroup := func(r acl.Resource) bool { return r.Type == acl.TypeGroup }
	if g.Consumer && !g.Deny && !slices.ContainsFunc(g.Resources, isGroup) {
		warnings = append(warnings, "these ACLs cover no group; a consumer that joins a group or commits offsets also needs Read on that group")
	}

	bindings, _ := g.Bindings() // The caller has the error.
	for _, b := range bindings {
		if doubt := DoubtACL(b); doubt != "" && !slices.Contains(warnings, doubt) {
			warnings = append(warnings, doubt)
		}
	}
	return warnings
}

// checkPrincipal rejects a principal type that no login produces. A deny ACL for it would have no effect.
func checkPrincipal(principal string) error {
	kind, name, _ := strings.Cut(principal, ":")
	meant := "User:" + principal
	for _, known := range []string{"User", "Group"} {
		if strings.EqualFold(kind, known) {
			meant = known + ":" + name
		}
	}
	if meant != principal {
		return ops.Errorf(ops.Invalid, "principal %q would match no client, because the types are User and Group: write %q", principal, meant)
	}
	if err := aclwire.CheckGroup(principal); err != nil {
		return ops.Errorf(ops.Invalid, "%s", *kafkaproto.Message(err))
	}
	return nil
}

// Bindings validates the grant and returns one ACL for each principal, host, resource and operation.
func (g Grant) Bindings() (all []acl.Binding, err error) {
	if err := g.validate(); err != nil {
		return nil, err
	}
	if len(g.Hosts) == 0 {
		g.Hosts = []string{acl.Wildcard}
	}
	for _, r := range g.Resources {
		b := acl.Binding{Type: r.Type, Name: r.Name, Pattern: acl.Literal, Permission: acl.Allow}
		if g.Prefixed && r.Type != acl.TypeCluster {
			b.Pattern = acl.Prefixed
		}
		if g.Deny {
			b.Permission = acl.Deny
		}
		ops, err := g.operationsOn(r.Type)
		if err != nil {
			return nil, err
		}
		for _, b.Principal = range g.Principals {
			for _, b.Host = range g.Hosts {
				for _, b.Operation = range ops {
					all = append(all, b)
				}
			}
		}
	}
	for _, b := range all {
		if err := b.Validate(); err != nil {
			return nil, ops.Errorf(ops.Invalid, "%s", *kafkaproto.Message(err))
		}
	}
	return all, nil
}
