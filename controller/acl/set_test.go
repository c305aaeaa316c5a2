package acl

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"
)

// covered lists the test addresses that each host pattern matches.
var covered = map[string][]string{
	"*":               {"10.0.0.1", "::ffff:10.0.0.1", "10.0.1.1", "::1"},
	"10.0.0.1":        {"10.0.0.1", "::ffff:10.0.0.1"},
	"10.0.1.7/24":     {"10.0.1.1"},
	"0:0:0:0:0:0:0:1": {"::1"},
	"localhost":       nil,
}

var (
	names      = rapid.StringOfN(rapid.RuneFrom([]rune("aab*")), 1, 3, -1)
	principals = rapid.SampledFrom([]string{"User:a", "User:ab", "User:*", "Group:a", "User:root"})
	hosts      = rapid.SampledFrom([]string{"*", "*", "10.0.0.1", "10.0.1.7/24", "0:0:0:0:0:0:0:1", "localhost"})
	operations = []Operation{Read, Describe, Write, Create, Delete, Alter, DescribeConfigs, AlterConfigs}
)

func pick[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "value") }

// model is a list of bindings that is searched linearly.
type model []Binding

func appliesTo(b Binding, name string) bool {
	if b.Pattern == Prefixed {
		return strings.HasPrefix(name, b.Name)
	}
	return b.Name == name || b.Name == "*"
}

func (m model) allows(p Policy, r Request) bool {
	impliedBy := map[Operation][]Operation{Describe: {Read, Write, Delete, Alter}, DescribeConfigs: {AlterConfigs}}
	var found, allow, deny, denyByName bool
	for _, b := range m {
		if b.Type != r.Resource.Type || !appliesTo(b, r.Resource.Name) {
			continue
		}
		found = true
		member := slices.ContainsFunc(r.Groups.Names(), func(g string) bool { return b.Principal == "Group:"+g })
		if b.Principal != r.Principal && b.Principal != "User:*" && !member || !slices.Contains(covered[b.Host], r.Addr.String()) {
			continue
		}
		direct := b.Operation == All || b.Operation == r.Operation
		deny = deny || b.Permission == Deny && direct
		denyByName = denyByName || b.Permission == Deny && direct && b.Principal == r.Principal
		allow = allow || b.Permission == Allow && (direct || slices.Contains(impliedBy[r.Operation], b.Operation))
	}
	return r.Principal == "User:root" || slices.Contains(r.Groups.Names(), "root") && !denyByName || allow && !deny || !found && p.AllowIfNoACL
}

// allowsAny tries every name that the generated bindings can tell apart.
func (m model) allowsAny(p Policy, r Request, prefix string) bool {
	for _, letter := range "zab*" {
		r.Resource.Name = prefix + string(letter)
		if m.allows(p, r) || letter != 'z' && len(prefix) < 3 && m.allowsAny(p, r, r.Resource.Name) {
			return true
		}
	}
	return false
}

func (m model) find(f Filter) []Binding {
	return slices.DeleteFunc(slices.Clone(m), func(b Binding) bool {
		return f.Type != AnyType && f.Type != b.Type || f.Pattern >= Literal && f.Pattern != b.Pattern ||
			f.Name != nil && *f.Name != b.Name && (f.Pattern != Match || !appliesTo(b, *f.Name)) ||
			f.Principal != nil && *f.Principal != b.Principal || f.Host != nil && *f.Host != b.Host ||
			f.Operation != AnyOperation && f.Operation != b.Operation || f.Permission != AnyPermission && f.Permission != b.Permission
	})
}

func sameBindings(t *rapid.T, got, want []Binding) {
	if len(got) != len(want) || slices.ContainsFunc(want, func(b Binding) bool { return !slices.Contains(got, b) }) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func compareQueries(t *rapid.T, s *Set, m model) {
	p := Policy{SuperUsers: []string{"User:root", "Group:root"}, AllowIfNoACL: pick(t, false, true)}
	r := Request{principals.Draw(t, "principal"), netip.MustParseAddr(pick(t, covered["*"]...)), pick(t, operations...),
		Resource{pick(t, TypeTopic, TypeGroup), names.Draw(t, "name")}, groupsOf(t, rapid.SliceOfN(groupNames, 0, 3).Draw(t, "groups")...), ""}
	if d := p.Decide(s, r); d.Allowed != m.allows(p, r) || d.Binding != nil && d.Allowed != (model{*d.Binding}).allows(p, r) {
		t.Fatalf("%+v: got %+v with %v", r, d, m)
	}
	if got := p.AllowsAny(s, r); got != m.allowsAny(p, r, "") {
		t.Fatalf("%+v: AllowsAny is %v with %v", r, got, m)
	}
	f := Filter{pick(t, AnyType, TypeTopic), pick(t, &r.Resource.Name, nil), pick(t, Match, AnyPattern, Literal, Prefixed),
		pick(t, nil, &r.Principal), pick(t, nil, new("*")), pick(t, AnyOperation, Read), pick(t, AnyPermission, Deny)}
	sameBindings(t, s.Find(f), m.find(f))
}

func TestSetMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, m := new(Set), model{}
		for range 40 {
			before, modelBefore := s, slices.Clone(m)
			b := Binding{pick(t, TypeTopic, TypeGroup), names.Draw(t, "name"), pick(t, Literal, Prefixed),
				pick(t, principals.Draw(t, "principal"), "Group:"+groupNames.Draw(t, "group"), pick(t, "Gr:a", "Groups:a")),
				hosts.Draw(t, "host"), pick(t, pick(t, operations...), All), pick(t, Allow, Allow, Deny)}
			add := pick(t, true, true, false)
			if len(m) > 0 && pick(t, !add, !add, add) {
				b = pick(t, m...)
			}
			if m = slices.DeleteFunc(m, func(x Binding) bool { return x == b }); add {
				s, m = s.With(b), append(m, b)
			} else {
				s = s.Without(b)
			}
			sameBindings(t, before.All(), modelBefore)
			compareQueries(t, s, m)
		}
		for _, b := range m {
			s = s.Without(b)
		}
		if *s != (Set{}) {
			t.Fatalf("the emptied set is %+v", *s)
		}
	})
}

func TestValidate(t *testing.T) {
	for name, change := range map[string]func(*Binding){
		"type":       func(b *Binding) { b.Type = 99 },
		"pattern":    func(b *Binding) { b.Pattern = Match },
		"operation":  func(b *Binding) { b.Operation = AnyOperation },
		"permission": func(b *Binding) { b.Permission = 0 },
		"cluster":    func(b *Binding) { b.Type = TypeCluster },
		"empty name": func(b *Binding) { b.Name = "" },
		"long name":  func(b *Binding) { b.Name = strings.Repeat("x", maxTextBytes) },
		"encoding":   func(b *Binding) { b.Name = "\xff" },
		"principal":  func(b *Binding) { b.Principal = "alice" },
		"empty host": func(b *Binding) { b.Host = "" },
		"CIDR":       func(b *Binding) { b.Host = "10.0.0.0/33" },
	} {
		b := Binding{TypeTopic, "t", Literal, "User:a", "10.0.0.0/8", Read, Allow}
		if err := b.Validate(); err != nil {
			t.Fatal(err)
		}
		if change(&b); !errors.Is(b.Validate(), kerr.InvalidRequest) {
			t.Errorf("%s: got %v", name, b.Validate())
		}
	}
}
