package grants

import (
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
)

// Rules are all that an authorizer decides by, and the topics to which they apply.
type Rules struct {
	Policy acl.Policy
	ACLs   *acl.Set
	// Topics has all existing topics, or none. It matters only if HasMirror is true.
	Topics []string
}

// With returns the rules after a change. It skips invalid bindings, which no broker stores.
func (r Rules) With(added, removed []acl.Binding) Rules {
	for _, b := range added {
		if b.Validate() == nil {
			r.ACLs = r.ACLs.With(b)
		}
	}
	for _, b := range removed {
		if b.Validate() == nil {
			r.ACLs = r.ACLs.Without(b)
		}
	}
	return r
}

// decide repeats the check that a row stands for, with the alternatives that the broker accepts for it. Only wildcards
// match a name, a user or a host that the row has lost, and only prefixes match a stem.
func (r Rules) decide(row *uses.Row) acl.Decision {
	resource := row.Resource
	if row.Unnamed && resource.Type != acl.TypeCluster {
		resource.Name += "\xff" // No ACL has this byte, because it is not UTF-8.
	}

	d := r.Policy.Decide(r.ACLs, row.Principal.Request(row.Host, row.Operation, resource))
	if d.Allowed {
		return d
	}

	if row.OrCluster != 0 {
		if other := r.Policy.Decide(r.ACLs, row.Principal.Request(row.Host, row.OrCluster, acl.Cluster())); other.Allowed {
			return other
		}
	}
	if row.Operation == acl.IdempotentWrite && r.Policy.AllowsAny(r.ACLs, row.Principal.Request(row.Host, acl.Write, acl.Topic(""))) {
		return acl.Decision{Allowed: true}
	}
	return d
}
