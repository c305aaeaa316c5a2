package acl

import (
	"net/netip"
	"testing"
)

func TestAliasesMatchOnlyBlocksAndDenies(t *testing.T) {
	acl := func(principal string, permission Permission) Binding {
		return Binding{Type: TypeTopic, Name: "pay", Pattern: Prefixed, Principal: principal, Host: Wildcard, Operation: Read, Permission: permission}
	}
	reads := func(s *Set, p Principal) bool {
		return Policy{}.Decide(s, p.Request(netip.IPv6Loopback(), Read, Topic("payroll"))).Allowed
	}
	typed := NewPrincipal("User:c.jones")
	account := typed.WithAliases(NewAliases("User:c.jones", "User:Çarol"))
	other := NewPrincipal("User:bob").WithAliases(NewAliases("User:bob"))
	open := new(Set).With(acl(Everyone, Allow))

	for _, restrict := range []func(string) Binding{BlockOf, func(principal string) Binding { return acl(principal, Deny) }} {
		lower, upper := restrict("User:çarol"), restrict("User:ÇAROL")
		for _, s := range []*Set{open.With(lower), open.With(upper), open.With(lower).With(upper).Without(lower), open.With(restrict("User:C.Jones"))} {
			if reads(s, account) || !reads(s, typed) || !reads(s, other) {
				t.Errorf("%v: the account reads: %v, the bare name: %v, another user: %v", s.All(), reads(s, account), reads(s, typed), reads(s, other))
			}
		}
		if s := open.With(lower).With(upper).Without(upper).Without(lower); !reads(s, account) || s.Len() != 1 {
			t.Errorf("%v leaves a trace", lower)
		}
	}

	if reads(new(Set).With(acl("User:çarol", Allow)), account) || account.ListedIn([]string{"User:çarol"}) {
		t.Error("an alias grants access")
	}
}
