package authz

import (
	"net/netip"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
)

const originalName, copyName = "pay", "pay-restored"

func drawTopicACL(t *rapid.T) acl.Binding {
	b := acl.Binding{
		Type:       acl.TypeTopic,
		Pattern:    rapid.SampledFrom([]acl.Pattern{acl.Literal, acl.Prefixed}).Draw(t, "pattern"),
		Name:       rapid.SampledFrom([]string{originalName, copyName, "pay-", acl.Wildcard}).Draw(t, "name"),
		Principal:  rapid.SampledFrom([]string{"User:ada", "User:root", "Group:staff", "Group:admins", acl.Everyone}).Draw(t, "principal"),
		Host:       rapid.SampledFrom([]string{acl.Wildcard, acl.Wildcard, "10.0.0.1", "10.0.0.0/24", "10.0.0.0/8"}).Draw(t, "host"),
		Operation:  rapid.SampledFrom([]acl.Operation{acl.Read, acl.All, acl.Describe, acl.Write}).Draw(t, "operation"),
		Permission: rapid.SampledFrom([]acl.Permission{acl.Allow, acl.Allow, acl.Deny}).Draw(t, "permission"),
	}
	if b.Name == acl.Wildcard {
		b.Pattern = acl.Literal
	}
	return b
}

func logins(t *testing.T) (all []audit.Actor) {
	for _, user := range []string{"User:ada", "User:root", "User:other"} {
		for _, names := range [][]string{nil, {"staff"}, {"admins"}} {
			groups, err := acl.NewGroups(names...)
			if err != nil {
				t.Fatal(err)
			}
			for _, addr := range []string{"10.0.0.1", "10.0.0.2", "10.1.0.1", "192.0.2.1"} {
				all = append(all, audit.Actor{Principal: acl.NewPrincipal(user).WithGroups(groups), Addr: netip.MustParseAddr(addr)})
			}
		}
	}
	return all
}

// allowedBy reports whether some ACLs alone allow an operation on a topic.
func allowedBy(grants []acl.Binding, actor audit.Actor, op acl.Operation, topic string) bool {
	set := new(acl.Set)
	for _, b := range grants {
		set = set.With(b)
	}
	return New(config.Authorization{Enabled: true}, func() *acl.Set { return set }, nil).Permits(actor, op, acl.Topic(topic))
}

// Except by a literal grant, no login reads only the copy or escapes a Deny. None gains an operation.
// ACLs that apply to both names need no closing.
func TestClosingACLs(t *testing.T) {
	actors := logins(t)
	rapid.Check(t, func(t *rapid.T) {
		before, shared := new(acl.Set), true
		for _, b := range rapid.SliceOfN(rapid.Custom(drawTopicACL), 0, 6).Draw(t, "ACLs") {
			before = before.With(b)
			shared = shared && (b.Name == acl.Wildcard || (b.Name == originalName && b.Pattern == acl.Prefixed))
		}
		settings := config.Authorization{Enabled: true, SuperUsers: []string{"User:root", "Group:admins"}, AllowIfNoACL: rapid.Bool().Draw(t, "open")}
		old := New(settings, func() *acl.Set { return before }, nil)

		closing, kept := old.ClosingACLs(originalName, copyName)
		after := before
		for _, b := range closing {
			after = after.With(b)
		}
		for _, b := range kept {
			if b.Pattern != acl.Literal || b.Name != copyName || b.Permission != acl.Allow {
				t.Fatalf("%v stays in force, but is no literal Allow on the copy", b)
			}
		}
		if shared && after != before {
			t.Fatalf("both names have the same ACLs, but the copy gets %v", closing)
		}

		open := before.With(acl.Binding{
			Type: acl.TypeTopic, Pattern: acl.Literal, Name: originalName,
			Principal: acl.Everyone, Host: acl.Wildcard, Operation: acl.All, Permission: acl.Allow,
		})
		withDenies := New(settings, func() *acl.Set { return open }, nil)
		closed := New(settings, func() *acl.Set { return after }, nil)
		for _, actor := range actors {
			readsCopy := closed.Permits(actor, acl.Read, acl.Topic(copyName)) && !allowedBy(kept, actor, acl.Read, copyName)
			if readsCopy && !old.Permits(actor, acl.Read, acl.Topic(originalName)) {
				t.Fatalf("%+v reads only the copy, with %v", actor, after.All())
			}
			for _, op := range acl.TypeTopic.Operations() {
				if closed.Permits(actor, op, acl.Topic(copyName)) && !old.Permits(actor, op, acl.Topic(copyName)) {
					t.Fatalf("%+v gains %s, with %v", actor, op, after.All())
				}

				denied := !withDenies.Permits(actor, op, acl.Topic(originalName))
				if denied && closed.Permits(actor, op, acl.Topic(copyName)) && !allowedBy(kept, actor, op, copyName) {
					t.Fatalf("%+v escapes a Deny of %s, with %v", actor, op, after.All())
				}
			}
		}
	})
}

// Whatever has changed since a backup, a reader of the copy may read the original now, and could read it then,
// or has a literal grant.
func TestClosingACLsOfADeletedTopic(t *testing.T) {
	actors := logins(t)
	rapid.Check(t, func(t *rapid.T) {
		earlier, now := new(acl.Set), new(acl.Set)
		for _, b := range rapid.SliceOfN(rapid.Custom(drawTopicACL), 0, 6).Draw(t, "ACLs") {
			if rapid.Bool().Draw(t, "earlier") {
				earlier = earlier.With(b)
			}
			if rapid.Bool().Draw(t, "now") {
				now = now.With(b)
			}
		}
		name := rapid.SampledFrom([]string{originalName, copyName}).Draw(t, "new name")
		settings := config.Authorization{Enabled: true, SuperUsers: []string{"User:root", "Group:admins"}, AllowIfNoACL: rapid.Bool().Draw(t, "open")}
		with := func(set *acl.Set) *Authorizer { return New(settings, func() *acl.Set { return set }, nil) }

		if closing, _ := with(now).ClosingACLs(originalName, originalName, now); len(closing) > 0 {
			t.Fatalf("nothing has changed, but the topic gets %v", closing)
		}
		closing, kept := with(now).ClosingACLs(originalName, name, earlier)
		after := now
		for _, b := range closing {
			after = after.With(b)
		}

		closed := with(after)
		for _, original := range []*Authorizer{with(earlier), with(now)} {
			for _, actor := range actors {
				readsCopy := closed.Permits(actor, acl.Read, acl.Topic(name)) && !allowedBy(kept, actor, acl.Read, name)
				if readsCopy && !original.Permits(actor, acl.Read, acl.Topic(originalName)) {
					t.Fatalf("%+v reads only the copy, with %v", actor, after.All())
				}
			}
		}
	})
}
