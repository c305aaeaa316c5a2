package acl

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var groupNames = rapid.SampledFrom([]string{"a", "ab", "b", "/team/a", "User:a", "*", "root"})

func groupsOf(t interface{ Fatal(...any) }, names ...string) Groups {
	g, err := NewGroups(names...)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func numbered(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%08x-7d1c-4f0e-9a55-3c1b2d4e5f60", uint32(i)*2654435761))
	}
	return names
}

func TestGroupsAreASet(t *testing.T) {
	g := groupsOf(t, "b", "", "a", "b")
	text, _ := json.Marshal(g)
	var back Groups
	if err := json.Unmarshal(text, &back); err != nil || string(text) != `["a","b"]` || back != g || !g.Has("b") || g.Has("") {
		t.Fatalf("%s came back as %q, %v", text, back.Names(), err)
	}
	groupsOf(t, slices.Concat(numbered(256), numbered(256))...)
	groupsOf(t, strings.Repeat("x", 16<<10))
	for _, names := range [][]string{numbered(257), {strings.Repeat("x", 16<<10), "y"}, {"a\x00b"}, {"a\xc3", "\xa4"}} {
		if _, err := NewGroups(names...); err == nil {
			t.Errorf("%.40q is accepted", names[0])
		}
	}
}

// memberRequest returns a write that only the last of n groups may perform, on a topic with ACLs for 11 groups.
func memberRequest(t testing.TB, n int) (Policy, *Set, Request) {
	names := numbered(n + 10)
	s := new(Set).With(Binding{TypeTopic, "orders", Literal, "User:bob", "*", Write, Allow})
	for _, name := range names[max(n-1, 0):] {
		s = s.With(Binding{TypeTopic, "orders", Literal, GroupPrefix + name, "*", Write, Allow})
	}
	p := NewPrincipal("User:bob")
	if n > 0 {
		p = NewPrincipal("User:alice").WithGroups(groupsOf(t, names[:n]...))
	}
	return Policy{SuperUsers: []string{"User:admin", "Group:sre"}}, s, p.Request(netip.IPv6Loopback(), Write, Topic("orders"))
}

func TestDecisionFor200GroupsAllocatesNothing(t *testing.T) {
	p, s, r := memberRequest(t, 200)
	if n := testing.AllocsPerRun(10, func() {
		if !p.Decide(s, r).Allowed {
			t.Fatal("denied")
		}
	}); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}

func BenchmarkDecideWithGroups(b *testing.B) {
	for _, n := range []int{0, 20, 200} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			p, s, r := memberRequest(b, n)
			for b.Loop() {
				p.Decide(s, r)
			}
		})
	}
}
