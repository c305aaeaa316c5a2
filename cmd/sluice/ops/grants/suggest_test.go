package grants

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
)

const uuid = "6f1c2a9e-0b7d-4c55-9a10-3e8f5d2b7c41"

func did(user string, op acl.Operation, r acl.Resource, changes ...func(*uses.Row)) uses.Row {
	row := uses.Row{
		Client: uses.Client{Principal: acl.NewPrincipal("User:" + user), Host: netip.MustParseAddr("10.0.0.1"), Anonymous: user == "ANONYMOUS"},
		Access: uses.Access{Operation: op, Resource: r},
	}
	if row.ReadsTopic() {
		row.TopicID[0] = 1
	}
	for _, change := range changes {
		change(&row)
	}
	return row
}

func denied(row *uses.Row)   { row.Denied = true }
func orCreate(row *uses.Row) { row.OrCluster = acl.Create }

func byCommand(row *uses.Row) { row.Software = "sluice" }

func allow(user string, op acl.Operation, r acl.Resource) acl.Binding {
	return literal(new(did(user, op, r)))
}

func deny(user string, op acl.Operation, r acl.Resource) acl.Binding {
	b := allow(user, op, r)
	b.Permission = acl.Deny
	return b
}

func openRules(stored ...acl.Binding) Rules {
	return Rules{Policy: acl.Policy{SuperUsers: []string{"User:admin"}, AllowIfNoACL: true}, ACLs: new(acl.Set)}.With(stored, nil)
}

// summary writes a prefix with "...", and a grant for review with "?".
func summary(s Suggestion) string {
	var lines []string
	for _, g := range s.Grants {
		line := fmt.Sprintf("%s %s %s:%s", strings.TrimPrefix(g.Principal, "User:"), g.Operation, g.Type, g.Name)
		if g.Pattern == acl.Prefixed {
			line += "..."
		}
		lines = append(lines, line+strings.Repeat("?", len(g.Review)))
	}
	for _, why := range []Omission{Anonymous, Attempted, Forbidden, Forgotten, Unfit} {
		if n := len(s.Omitted[why]); n > 0 {
			lines = append(lines, fmt.Sprint(n, " ", why))
		}
	}
	return strings.Join(lines, "; ")
}

func TestSuggest(t *testing.T) {
	topic, group, txn, cluster := acl.Topic, acl.Group, acl.TransactionalID, acl.Cluster()
	elsewhere := allow("a", acl.Read, topic("t"))
	elsewhere.Host = "10.9.0.0/16"

	for name, c := range map[string]struct {
		rows   []uses.Row
		stored []acl.Binding
		o      Options
		want   string
	}{
		"implied operations": {
			rows: []uses.Row{
				did("a", acl.Describe, topic("t")), did("a", acl.IdempotentWrite, cluster), did("a", acl.Write, topic("t")),
				did("b", acl.IdempotentWrite, cluster), did("admin", acl.Alter, cluster),
			},
			want: "a Write Topic:t; b IdempotentWrite Cluster:kafka-cluster",
		},
		"by the topic or the cluster": {
			rows:   []uses.Row{did("a", acl.Create, topic("t"), orCreate), did("b", acl.Create, topic("t"), orCreate)},
			stored: []acl.Binding{allow("b", acl.Create, cluster)},
			want:   "a Create Topic:t",
		},
		"temporary grants": {
			rows:   []uses.Row{did("a", acl.Read, topic("t")), did("a", acl.Read, topic("public")), did("b", acl.Read, topic("t")), did("a", acl.Alter, cluster)},
			stored: []acl.Binding{allow("*", acl.All, topic("*")), allow("*", acl.All, cluster), allow("*", acl.Read, topic("public")), allow("b", acl.All, topic("*"))},
			want:   "a Read Topic:t; a Alter Cluster:kafka-cluster?",
		},
		"from scratch for one user": {
			rows:   []uses.Row{did("a", acl.Read, topic("t")), did("b", acl.Read, topic("t"))},
			stored: []acl.Binding{allow("b", acl.All, topic("*"))},
			o:      Options{Principals: []string{"User:b"}, FromScratch: true},
			want:   "b Read Topic:t",
		},
		"Streams": {
			rows: []uses.Row{
				did("a", acl.Read, group("count")), did("a", acl.Write, txn("count-"+uuid+"-1")), did("a", acl.Write, txn("count-0_1")),
				did("a", acl.Write, topic("count-store-changelog")), did("a", acl.Describe, topic("count-input")),
				did("a", acl.Read, topic("count-input")), did("a", acl.Read, topic("other-changelog")),
			},
			want: "a Write Topic:count-...?; a Read Topic:count-input; a Read Topic:other-changelog; a Read Group:count; a Write TransactionalId:count-...?",
		},
		"Connect and tools": {
			rows: []uses.Row{
				did("a", acl.Read, group("workers")), did("a", acl.Write, txn("workers-files-0")), did("b", acl.Read, group("console-consumer-7")),
				did("a", acl.Read, group("connect-s3"), func(row *uses.Row) { row.ClientID = "connector-consumer-s3-0" }),
			},
			want: "a Read Group:connect-...?; a Read Group:workers; a Write TransactionalId:workers-...?; b Read Group:console-consumer-...?",
		},
		"details for Sluice's tools": {
			rows: []uses.Row{
				did("a", acl.DescribeConfigs, topic("t"), byCommand), did("a", acl.Describe, cluster, byCommand),
				did("a", acl.Describe, topic("u"), byCommand), did("a", acl.Write, topic("u"), byCommand),
				did("b", acl.DescribeConfigs, topic("t"), byCommand), did("b", acl.DescribeConfigs, topic("t")),
			},
			want: "a DescribeConfigs Topic:t?; a Write Topic:u; a Describe Cluster:kafka-cluster?; b DescribeConfigs Topic:t",
		},
		"no empty prefix": {
			rows: []uses.Row{did("a", acl.Read, group(uuid)), did("a", acl.Read, group("*-"+uuid))},
			want: "a Read Group:*-" + uuid + "?; a Read Group:" + uuid + "?",
		},
		"names of others": {
			rows:   []uses.Row{did("a", acl.Read, group("app-"+uuid)), did("b", acl.Read, group("app-pay")), did("a", acl.Write, txn("tx-"+uuid))},
			stored: []acl.Binding{allow("c", acl.Write, txn("tx-pay"))},
			want:   "a Read Group:app-...??; a Write TransactionalId:tx-...??; b Read Group:app-pay",
		},
		"no prefix over a denied attempt": {
			rows: []uses.Row{did("a", acl.Read, group("app-"+uuid)), did("a", acl.Read, group("app-pay"), denied)},
			want: "a Read Group:app-" + uuid + "?; 1 " + string(Attempted),
		},
		"a denied name of the same kind": {
			rows: []uses.Row{did("a", acl.Read, group("app-"+uuid)), did("a", acl.Read, group("app-1234567"), denied)},
			want: "a Read Group:app-...??",
		},
		"revoked, or for another host": {
			rows:   []uses.Row{did("a", acl.Read, topic("t")), did("b", acl.Read, topic("t"))},
			stored: []acl.Binding{elsewhere},
			want:   "a Read Topic:t??; b Read Topic:t?",
		},
		"never granted": {
			rows: []uses.Row{
				did("ANONYMOUS", acl.Read, topic("t")), did("a", acl.Read, topic("secret")), did("blocked", acl.Read, topic("t")),
				did("a", acl.Read, group(""), func(row *uses.Row) { row.Unnamed = true }),
				did("a", acl.Read, topic("t"), func(row *uses.Row) { row.Principal = acl.Principal{} }),
				did("a", acl.Read, group("*")), did("*", acl.Read, topic("t")), did("a", acl.Read, group("")),
				did("a", acl.Read, group("\xff")), did("a", acl.Describe, topic("a,b")), did("a", acl.Read, group(strings.Repeat("x", 5000))),
			},
			stored: []acl.Binding{deny("*", acl.Read, topic("secret")), acl.BlockOf("User:blocked")},
			want:   fmt.Sprintf("1 %s; 2 %s; 2 %s; 6 %s", Anonymous, Forbidden, Forgotten, Unfit),
		},
	} {
		if got := summary(Suggest(c.rows, openRules(c.stored...), c.o)); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

// deniedBy returns the rows that a change is certain to deny.
func deniedBy(rows []uses.Row, before Rules, added, removed []acl.Binding) []uses.Row {
	return Judge(rows, before, Change{Added: added, Removed: removed}).Denied
}

func TestDenied(t *testing.T) {
	orders := acl.Topic("orders")
	rows := []uses.Row{
		did("a", acl.Write, orders), did("a", acl.IdempotentWrite, acl.Cluster()), did("b", acl.Read, orders), did("c", acl.Read, orders, denied),
		did("admin", acl.Read, orders), did("b", acl.Create, orders, orCreate),
	}
	write, open := allow("a", acl.Write, orders), openRules()
	closed := openRules(write, allow("b", acl.Create, acl.Cluster()))
	closed.Policy.AllowIfNoACL = false

	for name, c := range map[string]struct{ got, want []uses.Row }{
		"the first ACL":  {deniedBy(rows, open, []acl.Binding{write}, nil), rows[2:3]},
		"the last Write": {deniedBy(rows, closed, nil, []acl.Binding{write}), rows[:2]},
		"a block":        {deniedBy(rows, closed, []acl.Binding{acl.BlockOf("User:admin")}, nil), rows[4:5]},
		"a Deny":         {deniedBy(rows, closed, []acl.Binding{deny("*", acl.Create, acl.Cluster())}, nil), rows[5:]},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("%s denies %v, want %v", name, c.got, c.want)
		}
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func randomRow(r *rand.Rand) uses.Row {
	name := pick(r, "app", "app-x", "app-x-1", "app-"+uuid, "app-x-"+uuid, "app-s-changelog", "app-x-s-repartition", "app-1234567", uuid, "t", "*")
	resource := pick(r, acl.Topic(name), acl.Topic(name), acl.Group(name), acl.Group("app"), acl.TransactionalID(name), acl.Cluster())
	row := did(pick(r, "a", "a", "a", "b", "admin", "ANONYMOUS"), pick(r, resource.Type.Operations()...), resource)
	row.Host = pick(r, row.Host, netip.MustParseAddr("10.0.0.2"), netip.Addr{})
	row.Denied = r.IntN(12) == 0
	subscribes(&row) // A forecast would need ACLs that no row does.
	if resource.Type == acl.TypeTopic && r.IntN(2) == 0 {
		row.OrCluster = map[acl.Operation]acl.Operation{acl.Create: acl.Create, acl.Describe: acl.ClusterAction}[row.Operation]
	}
	return row
}

func randomACL(r *rand.Rand) acl.Binding {
	b := literal(new(randomRow(r)))
	b.Principal = pick(r, b.Principal, b.Principal, acl.Everyone)
	b.Operation = pick(r, b.Operation, acl.All)
	b.Permission = pick(r, acl.Allow, acl.Allow, acl.Deny)
	b.Pattern = pick(r, acl.Literal, acl.Literal, acl.Prefixed)
	b.Host = pick(r, b.Host, b.Host, "10.0.0.1")
	return b
}

func TestSuggestionIsSufficientAndMinimal(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		var rows []uses.Row
		for range r.IntN(60) {
			rows = append(rows, randomRow(r))
		}
		var stored []acl.Binding
		for range r.IntN(6) {
			stored = append(stored, randomACL(r))
		}

		open := openRules(stored...)
		s := Suggest(rows, open, Options{})
		applied := open.With(s.Bindings(), nil)
		final := applied.With(nil, slices.DeleteFunc(stored, func(b acl.Binding) bool { return !OpensToAll(b) }))
		final.Policy.AllowIfNoACL = false

		var seen []uses.Row
		for _, row := range rows {
			d := final.decide(&row)
			grantable := !row.Denied && !row.Anonymous && row.Resource.Name != "*"
			listed := slices.Contains(slices.Concat(s.Omitted[Anonymous], s.Omitted[Attempted], s.Omitted[Forbidden], s.Omitted[Unfit]), row)
			switch {
			case !d.Allowed && !listed, !d.Allowed && grantable && d.Binding == nil:
				t.Fatalf("seed %d: %+v is not granted", seed, row)
			case grantable:
				seen = append(seen, row)
			}
		}
		for _, b := range s.Bindings() {
			if b.Validate() != nil || b.Name == "*" || len(deniedBy(seen, final, nil, []acl.Binding{b})) == 0 {
				t.Fatalf("seed %d: %s is not needed", seed, b)
			}
		}
		if again := Suggest(rows, applied, Options{}); len(again.Grants) > 0 {
			t.Fatalf("seed %d: the second suggestion has %s", seed, summary(again))
		}

		r.Shuffle(len(rows), reflect.Swapper(rows))
		if other := Suggest(rows, open, Options{}); summary(other) != summary(s) {
			t.Fatalf("seed %d: the order of the rows matters:\n%s\n%s", seed, summary(s), summary(other))
		}
	}
}

func BenchmarkSuggest(b *testing.B) {
	var rows []uses.Row
	for i := range 50_000 {
		user := fmt.Sprint("u", i%500)
		rows = append(rows, did(user, acl.Read, acl.Topic(fmt.Sprint("t", i/5))), did(user, acl.Read, acl.Group(fmt.Sprint(user, "-", 100_000+i))))
	}
	for b.Loop() {
		Suggest(rows, openRules(), Options{})
	}
}
