package authz

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// Authorizer decides operations. A nil *Authorizer allows everything.
type Authorizer struct {
	policy acl.Policy
	acls   func() *acl.Set
	audit  *audit.Log

	ignoreAuthors bool
	// unloaded applies without ACLs. It lists no group, because a Deny for a member would be missed.
	unloaded acl.Policy
	stored   func() *meta.Image
	image    func() *meta.Image // stored, or nil with ignoreAuthors
	copiers  atomic.Pointer[copiers]
	peers    func() []string // see SetPeers; may be nil
}

// New returns an authorizer, or nil if the settings enable none. While acls returns nil, because the metadata is
// not loaded, only the users that super.users names are allowed.
func New(settings config.Authorization, acls func() *acl.Set, log *audit.Log) *Authorizer {
	if !settings.Enabled {
		return nil
	}
	users := slices.DeleteFunc(slices.Clone(settings.SuperUsers), func(name string) bool { return strings.HasPrefix(name, acl.GroupPrefix) })
	return &Authorizer{
		policy: acl.Policy{SuperUsers: settings.SuperUsers, AllowIfNoACL: settings.AllowIfNoACL}, unloaded: acl.Policy{SuperUsers: users},
		acls: acls, audit: log, ignoreAuthors: settings.IgnoreAuthors,
	}
}

// GroupACLs counts the ACLs for groups of users that have a permission, which may be acl.AnyPermission.
func GroupACLs(set *acl.Set, permission acl.Permission) (n int) {
	for _, b := range set.Find(acl.Filter{Type: acl.AnyType, Pattern: acl.AnyPattern, Operation: acl.AnyOperation, Permission: permission}) {
		if strings.HasPrefix(b.Principal, acl.GroupPrefix) {
			n++
		}
	}
	return n
}

var noACLs acl.Set

func (a *Authorizer) current() (acl.Policy, *acl.Set) {
	if a == nil {
		return acl.Policy{AllowIfNoACL: true}, &noACLs
	}
	if set := a.acls(); set != nil {
		return a.policy, set
	}
	return a.unloaded, &noACLs
}

// Policy returns the settings with only the super users that shown selects, or nil for a nil authorizer.
func (a *Authorizer) Policy(shown func(superUser string) bool) *acl.Policy {
	if a == nil {
		return nil
	}
	users := slices.DeleteFunc(slices.Clone(a.policy.SuperUsers), func(name string) bool { return !shown(name) })
	return &acl.Policy{SuperUsers: users, AllowIfNoACL: a.policy.AllowIfNoACL}
}

// Decide returns the decision and its reason, without an audit event.
func (a *Authorizer) Decide(actor audit.Actor, op acl.Operation, resource acl.Resource) acl.Decision {
	policy, set := a.current()
	return a.decide(policy, set, actor, op, resource)
}

func (a *Authorizer) decide(policy acl.Policy, set *acl.Set, actor audit.Actor, op acl.Operation, resource acl.Resource) acl.Decision {
	if block := a.blockOn(actor); block != nil {
		return acl.Decision{Reason: acl.Blocked, Binding: block}
	}
	if !actor.Requester.IsZero() { // The requester knows the token's secret.
		if deny := policy.DenyByName(set, actor.Requester.Request(actor.Addr, op, resource)); deny != nil {
			return acl.Decision{Reason: acl.MatchingACL, Binding: deny}
		}
		if !requesterMayCreate(policy, set, actor) {
			return acl.Decision{Reason: acl.StaleToken}
		}
	}
	d := policy.Decide(set, actor.Principal.Request(actor.Addr, op, resource))
	if d.Allowed && a.concernsOwnWork(actor, op, resource) {
		return acl.Decision{Reason: acl.OwnWork}
	}
	return d
}

// Allow reports whether the operation is allowed, and audits a denial. It allocates only for a denial.
func (a *Authorizer) Allow(actor audit.Actor, op acl.Operation, resource acl.Resource) bool {
	d := a.Decide(actor, op, resource)
	if !d.Allowed {
		a.audit.Denied(actor, op.String(), resource.String(), d.Rule())
	}
	return d.Allowed
}

// Permits is Allow without the audit event, for resources that the client did not name.
func (a *Authorizer) Permits(actor audit.Actor, op acl.Operation, resource acl.Resource) bool {
	return a.Decide(actor, op, resource).Allowed
}

// PermitsAny reports whether the operation is allowed on at least one resource of a type.
func (a *Authorizer) PermitsAny(actor audit.Actor, op acl.Operation, t acl.ResourceType) bool {
	policy, set := a.current()
	return a.blockOn(actor) == nil && policy.AllowsAny(set, actor.Principal.Request(actor.Addr, op, acl.Resource{Type: t}))
}

// Operations returns the allowed operations on a resource as Kafka's authorized-operations bit field.
func (a *Authorizer) Operations(actor audit.Actor, resource acl.Resource) (bits int32) {
	for _, op := range resource.Type.Operations() {
		if a.Permits(actor, op, resource) {
			bits |= 1 << op
		}
	}
	return bits
}
