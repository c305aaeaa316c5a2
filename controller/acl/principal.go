package acl

import (
	"net/netip"
	"slices"
	"strings"
)

// Principal is the identity of a caller: everything about it that a decision depends on, except its address. It is
// immutable and comparable. Pass it on as a whole, because a Principal that is rebuilt from its name may escape a Deny.
// The zero value is no caller.
type Principal struct {
	name    string
	groups  Groups
	aliases Aliases
}

// NewPrincipal returns the principal with a name of the form User:name. It is for the code that authenticates a caller
// or decodes a stored one.
func NewPrincipal(name string) Principal { return Principal{name: name} }

// WithGroups returns the same user as a member of exactly these groups.
func (p Principal) WithGroups(groups Groups) Principal {
	p.groups = groups
	return p
}

// WithAliases returns the same user with the names of its account.
func (p Principal) WithAliases(aliases Aliases) Principal {
	p.aliases = aliases
	return p
}

// Aliases returns the names of the user's account.
func (p Principal) Aliases() Aliases { return p.aliases }

// Groups returns the groups of the user.
func (p Principal) Groups() Groups { return p.groups }

// String returns the name as User:name. Quotas, memory owners and messages use it.
func (p Principal) String() string { return p.name }

// IsZero reports whether p is the zero value.
func (p Principal) IsZero() bool { return p.name == "" }

// ListedIn reports whether a list such as super.users names the user or one of its groups.
func (p Principal) ListedIn(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		group, isGroup := strings.CutPrefix(name, GroupPrefix)
		return name == p.name || isGroup && p.groups.Has(group)
	})
}

// Request returns the principal's attempt to perform an operation.
func (p Principal) Request(addr netip.Addr, op Operation, resource Resource) Request {
	return Request{Principal: p.name, Groups: p.groups, Aliases: p.aliases, Addr: addr, Operation: op, Resource: resource}
}
