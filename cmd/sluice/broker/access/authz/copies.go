package authz

import (
	"net/netip"
	"slices"

	"github.com/sluicelog/sluice/controller/acl"
)

// ClosingACLs returns the ACLs that a copy of a topic needs under a name, so that no login may read the copy unless it may
// read the original, now and by each of the earlier ACLs. A Deny on the original covers the same operations on the copy.
// Every ACL is for that name alone.
//
// A literal Allow on the name is an administrator's decision about it, so its principal is not denied what it allows.
// kept are those that have thus prevented a Deny.
//
// The groups of users are not known, and a Deny has no exceptions. So the ACLs can also close the copy to a reader of the
// original: one who reads that through another principal, or from fewer hosts.
func (a *Authorizer) ClosingACLs(original, name string, earlier ...*acl.Set) (closing, kept []acl.Binding) {
	policy, set := a.current()
	c := closer{policy: policy, name: name, existing: topicACLs(set, name)}

	c.closeTo(topicACLs(set, original))
	if a != nil {
		for _, then := range earlier {
			c.closeTo(topicACLs(then, original))
		}
	}
	return c.closing, c.kept
}

// DeletedACLs returns the earlier ACLs of a topic that no longer exist. It returns none unless ACLs are enforced.
func (a *Authorizer) DeletedACLs(topic string, earlier *acl.Set) []acl.Binding {
	if a == nil || earlier == nil {
		return nil
	}

	_, set := a.current()
	now := topicACLs(set, topic)
	return slices.DeleteFunc(topicACLs(earlier, topic), func(b acl.Binding) bool { return slices.Contains(now, b) })
}

// LaterGrants returns the ACLs that allow Read on a topic, and that the earlier ones lack. It returns none unless ACLs are enforced.
func (a *Authorizer) LaterGrants(topic string, earlier *acl.Set) []acl.Binding {
	if a == nil || earlier == nil {
		return nil
	}

	_, set := a.current()
	then := topicACLs(earlier, topic)
	return slices.DeleteFunc(reading(topicACLs(set, topic), acl.Allow), func(b acl.Binding) bool { return slices.Contains(then, b) })
}

// closer collects the results of ClosingACLs.
type closer struct {
	policy acl.Policy
	name   string
	// existing are the ACLs that apply to the name now.
	existing      []acl.Binding
	closing, kept []acl.Binding
}

func (c *closer) ofCopy() []acl.Binding { return slices.Concat(c.existing, c.closing) }

func (c *closer) closeTo(ofOriginal []acl.Binding) {
	switch {
	case c.policy.AllowIfNoACL && len(ofOriginal) == 0:
		return
	case c.policy.AllowIfNoACL && len(c.ofCopy()) == 0: // A Deny alone would end every operation of every user.
		for _, b := range ofOriginal {
			c.add(b)
		}
		return
	}

	for _, b := range ofOriginal {
		if b.Permission == acl.Deny {
			c.deny(b, b.Operation)
		}
	}

	allowed := reading(ofOriginal, acl.Allow)
	for _, b := range reading(c.ofCopy(), acl.Allow) {
		covers := func(o acl.Binding) bool {
			return (o.Principal == b.Principal || o.Principal == acl.Everyone) && coversHost(o, b)
		}
		if !slices.ContainsFunc(allowed, covers) {
			c.deny(b, acl.Read)
		}
	}
}

// deny denies an operation to the principal and host of b, as far as the literal Allows of the name permit.
func (c *closer) deny(b acl.Binding, op acl.Operation) {
	b.Operation = op
	b.Permission = acl.Deny

	// Only a Deny by name applies to a super user's group, and to the requester of a delegation token.
	exists := slices.ContainsFunc(c.ofCopy(), func(d acl.Binding) bool {
		return d.Permission == acl.Deny && d.Principal == b.Principal && coversHost(d, b) && (d.Operation == op || d.Operation == acl.All)
	})
	isSuper := b.Principal != acl.Everyone && slices.Contains(c.policy.SuperUsers, b.Principal)
	if exists || isSuper {
		return
	}

	literal, others := c.grants(op)
	own := slices.IndexFunc(literal, func(g acl.Binding) bool { return g.Principal == b.Principal && coversHost(g, b) })
	hitsGrant := own >= 0 || (b.Principal == acl.Everyone && len(literal) > 0)
	switch {
	case !hitsGrant:
		c.add(b)
	case op == acl.All:
		for _, each := range acl.TypeTopic.Operations() {
			c.deny(b, each)
		}
	case own >= 0:
		c.keep(literal[own])
	case slices.ContainsFunc(others, func(g acl.Binding) bool { return g.Principal == acl.Everyone }):
		c.add(b) // No other Deny closes a name that is open to everyone.
	default: // Instead of everyone, it suffices to deny those with another grant.
		c.keep(literal...)
		for _, g := range others {
			b.Principal = g.Principal
			c.deny(b, op)
		}
	}
}

// grants returns the ACLs of the copy that allow an operation, or any for All. The literal ones exist now, on its name.
func (c *closer) grants(op acl.Operation) (literal, others []acl.Binding) {
	for n, b := range c.ofCopy() {
		allows := op == acl.All || b.Operation == acl.All || b.Operation == op || b.Operation.Implies(op)
		switch {
		case b.Permission != acl.Allow || !allows:
		case n < len(c.existing) && b.Pattern == acl.Literal && b.Name == c.name:
			literal = append(literal, b)
		default:
			others = append(others, b)
		}
	}
	return literal, others
}

func (c *closer) add(b acl.Binding) {
	b.Pattern = acl.Literal
	b.Name = c.name
	if !slices.Contains(c.closing, b) {
		c.closing = append(c.closing, b)
	}
}

func (c *closer) keep(grants ...acl.Binding) {
	for _, b := range grants {
		if !slices.Contains(c.kept, b) {
			c.kept = append(c.kept, b)
		}
	}
}

func topicACLs(set *acl.Set, topic string) []acl.Binding {
	return set.Find(acl.Filter{Type: acl.TypeTopic, Name: &topic, Pattern: acl.Match, Operation: acl.AnyOperation, Permission: acl.AnyPermission})
}

// reading returns the ACLs with a permission that decide about Read.
func reading(all []acl.Binding, permission acl.Permission) []acl.Binding {
	return slices.DeleteFunc(slices.Clone(all), func(b acl.Binding) bool {
		return b.Permission != permission || (b.Operation != acl.Read && b.Operation != acl.All)
	})
}

// coversHost reports whether outer is known to apply to every address of inner.
func coversHost(outer, inner acl.Binding) bool {
	if outer.Host == acl.Wildcard || outer.Host == inner.Host {
		return true
	}
	block, err := netip.ParsePrefix(outer.Host)
	if err != nil || block.Addr().Is4In6() {
		return false
	}

	if addr, err := netip.ParseAddr(inner.Host); err == nil {
		return block.Contains(addr.Unmap())
	}
	part, err := netip.ParsePrefix(inner.Host)
	return err == nil && part.Bits() >= block.Bits() && block.Contains(part.Addr())
}
