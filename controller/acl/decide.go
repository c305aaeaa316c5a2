package acl

import (
	"net/netip"
	"slices"
)

// Policy holds the broker settings that take part in a decision.
type Policy struct {
	SuperUsers   []string
	AllowIfNoACL bool
}

// Request is an attempt of a principal to perform an operation on a resource. Principal.Request builds it.
type Request struct {
	Principal string
	Addr      netip.Addr
	Operation Operation
	Resource  Resource
	Groups    Groups
	Aliases   Aliases
}

// Reason is the kind of rule that decided a request.
type Reason string

// The reasons for a decision.
const (
	SuperUser   Reason = "super_user"      // the principal is in super.users
	MatchingACL Reason = "acl"             // Decision.Binding matched
	NoMatch     Reason = "no_matching_acl" // the resource has ACLs, and none matched
	NoACL       Reason = "no_acl"          // the resource has no ACL, so Policy.AllowIfNoACL decided
	OwnWork     Reason = "own_work"        // the topic shows records that the principal, as its author, may no longer read
	Blocked     Reason = "blocked"         // Decision.Binding blocks the principal, or a user who knows its delegation token
	StaleToken  Reason = "stale_token"     // another user created the delegation token, and could not create it now
)

// Decision is the outcome of a request.
type Decision struct {
	Allowed bool
	Reason  Reason
	Binding *Binding // set for MatchingACL and Blocked; it must not be modified
}

// Rule describes the rule that decided.
func (d Decision) Rule() string {
	switch {
	case d.Binding != nil:
		return d.Binding.String()
	case d.Reason == SuperUser:
		return "the principal is in super.users"
	case d.Reason == OwnWork:
		return "the principal is the author of this view, mirror or dead-letter setting, and this login lacks the author's access to the source; " +
			"another user can run sluice acl take-over"
	case d.Reason == StaleToken:
		return "the user who created this delegation token lacks CreateTokens on its owner, or has it only through a group"
	case d.Reason == NoMatch:
		return "no ACL of the resource allows the operation"
	case d.Allowed:
		return "the resource has no ACL, and allow.everyone.if.no.acl.found is true"
	}
	return "the resource has no ACL"
}

// Decide decides a request. A blocked user is always denied, and any other user that SuperUsers names is allowed. A member
// of a group that it lists is allowed unless a Deny names the user. Otherwise any matching Deny overrides every Allow.
func (p Policy) Decide(s *Set, r Request) Decision {
	if block := s.BlockOn(Principal{name: r.Principal, aliases: r.Aliases}); block != nil {
		return Decision{Reason: Blocked, Binding: block}
	}
	if deny := p.denyOfCredentials(s, r); deny != nil {
		return Decision{Reason: MatchingACL, Binding: deny}
	}
	if (Principal{name: r.Principal, groups: r.Groups}).ListedIn(p.SuperUsers) {
		if deny := p.DenyByName(s, r); deny != nil {
			return Decision{Reason: MatchingACL, Binding: deny}
		}
		return Decision{Allowed: true, Reason: SuperUser}
	}
	if deny := r.denyByAlias(s); deny != nil {
		return Decision{Reason: MatchingACL, Binding: deny}
	}
	d := Decision{Allowed: p.AllowIfNoACL, Reason: NoACL}
	s.applicable(r.Resource, func(tree *byPrincipal) {
		if d.Reason == NoACL {
			d = Decision{Reason: NoMatch}
		}
		r.matching(tree, func(b *Binding) {
			if d.Binding == nil || d.Allowed && b.Permission == Deny {
				d = Decision{Allowed: b.Permission == Allow, Reason: MatchingACL, Binding: b}
			}
		})
	})
	return d
}

// denyOfCredentials returns the Deny by which a user's groups give no access to the delegation tokens of others, or nil.
// Such a token escapes every Deny for the user, which matters once the user may not delete those Denies.
func (p Policy) denyOfCredentials(s *Set, r Request) *Binding {
	if r.Groups.IsZero() || r.Resource.Type != TypeDelegationToken && r.Resource.Type != TypeUser {
		return nil
	}
	if r.Groups = (Groups{}); p.Decide(s, r).Allowed {
		return nil
	}
	r.Operation, r.Resource = Alter, Cluster()
	return p.DenyByName(s, r)
}

// DenyByName returns a Deny that matches a request by the user's own name, or nil. None applies to a user that SuperUsers names.
func (p Policy) DenyByName(s *Set, r Request) (deny *Binding) {
	if slices.Contains(p.SuperUsers, r.Principal) {
		return nil
	}
	r.Groups = Groups{}
	s.applicable(r.Resource, func(tree *byPrincipal) {
		r.matching(tree, func(b *Binding) {
			if b.Permission == Deny && b.Principal == r.Principal {
				deny = b
			}
		})
	})
	if deny == nil {
		return r.denyByAlias(s)
	}
	return deny
}

func (r *Request) denyByAlias(s *Set) (deny *Binding) {
	r.Aliases.each(func(alias string) {
		applicableIn(s.foldedDenies[r.Resource.Type], r.Resource, func(tree *byPrincipal) {
			for _, e := range radixGet(tree, alias) {
				if e.matches(r.Operation, r.Addr.Unmap().WithZone("")) {
					deny = &e.Binding
				}
			}
		})
	})
	return deny
}

func (e *entry) matches(op Operation, addr netip.Addr) bool {
	covers := e.Operation == All || e.Operation == op || (e.Permission == Allow && e.Operation.Implies(op))
	return covers && (e.Host == Wildcard || e.hosts.Contains(addr))
}

// matching visits the bindings of a resource pattern that match the user or a group, the address and operation.
func (r *Request) matching(tree *byPrincipal, visit func(*Binding)) {
	addr := r.Addr.Unmap().WithZone("")
	match := func(entries []*entry) {
		for _, e := range entries {
			if e.matches(r.Operation, addr) {
				visit(&e.Binding)
			}
		}
	}
	match(radixGet(tree, r.Principal))
	if !r.Groups.IsZero() {
		if groups, ok := radixBelow(tree, GroupPrefix); ok {
			r.Groups.each(func(name string) { match(radixGet(&groups, name)) })
		}
	}
	match(radixGet(tree, Everyone))
}

// AllowsAny reports whether the request would be allowed for at least one resource of its type, whatever the name.
// Its cost grows with the number of resource names in the set.
func (p Policy) AllowsAny(s *Set, r Request) bool {
	// No binding contains this byte, because it is not UTF-8. A name that ends in it escapes every longer pattern.
	const unlisted = "\xff"
	r.Resource.Name = unlisted
	allowed := p.Decide(s, r).Allowed
	try := func(b *Binding) {
		if r.Resource.Name = b.Name; b.Pattern == Prefixed {
			r.Resource.Name += unlisted
		}
		allowed = allowed || p.Decide(s, r).Allowed
	}
	radixEach(s.byType[r.Resource.Type], func(named *patterns) {
		if !allowed {
			r.matching(named.literal, try)
			r.matching(named.prefixed, try)
		}
	})
	return allowed
}
