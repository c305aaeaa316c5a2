package grants

import (
	"net/netip"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

func subscribes(row *uses.Row) { row.TopicID = kafkaproto.TopicID{} }
func lists(row *uses.Row)      { row.Access = uses.TopicListing() }
func byMirror(row *uses.Row)   { row.ClientID = uses.MirrorClientIDPrefix + "dr" }
func losesName(row *uses.Row)  { row.Unnamed = true }

func as(clientID string) func(*uses.Row) {
	return func(row *uses.Row) { row.ClientID = clientID }
}

func forDetails(row *uses.Row) {
	row.ClientID = uses.DetailsClientID
	row.Software = uses.OwnSoftware
}

func looks(row *uses.Row) {
	row.ClientID = uses.LookClientID
	row.Listener = uses.HTTPListener
}

func losesHost(row *uses.Row) {
	row.Merged = true
	row.Host = netip.Addr{}
}

func prefixed(b acl.Binding) acl.Binding {
	b.Pattern = acl.Prefixed
	return b
}

func TestSuggestionCoversWorkThatIsToCome(t *testing.T) {
	topic, group, txn := acl.Topic, acl.Group, acl.TransactionalID
	const ofMirror = "m Describe Group:*?; m DescribeConfigs Group:*?; m Describe Cluster:kafka-cluster?; m DescribeConfigs Cluster:kafka-cluster?"
	for name, c := range map[string]struct {
		rows   []uses.Row
		stored []acl.Binding
		topics []string
		want   string
	}{
		"a subscription": {rows: []uses.Row{did("a", acl.Read, topic("t"), subscribes)}, want: "a Read Topic:t?"},
		"a member whose subscription is not in the history": {
			rows: []uses.Row{
				did("a", acl.Read, group("g")), did("a", acl.Read, topic("t")),
				did("b", acl.Read, group("g")), did("b", acl.Describe, topic("t")), did("c", acl.Describe, topic("t")),
			},
			want: "a Read Topic:t; a Read Group:g?; b Read Topic:t?; b Read Group:g?; c Describe Topic:t",
		},
		"a member that may not read": {
			rows:   []uses.Row{did("a", acl.Read, group("g")), did("a", acl.Read, topic("t")), did("b", acl.Read, group("g")), did("b", acl.Describe, topic("t"))},
			stored: []acl.Binding{allow("a", acl.Read, topic("t")), allow("b", acl.Describe, topic("t")), allow("*", acl.Read, group("g"))},
		},
		"a member whose rows are merged": {
			rows: []uses.Row{did("admin", acl.Read, group("g"), losesHost), did("admin", acl.Read, topic("t")), did("b", acl.Read, group("g")), did("b", acl.Describe, topic("t"), losesHost)},
			want: "b Read Topic:t?; b Read Group:g?",
		},
		"a member that writes what its peer reads": {
			rows: []uses.Row{
				did("admin", acl.Read, group("g")), did("admin", acl.Read, topic("t")),
				did("b", acl.Read, group("g")), did("b", acl.Describe, topic("t")), did("b", acl.Write, topic("t")),
			},
			want: "b Write Topic:t; b Read Group:g?",
		},
		"an operator's seek": {
			rows: []uses.Row{
				did("admin", acl.Read, group("g"), byCommand), did("admin", acl.Read, topic("t"), byCommand),
				did("b", acl.Read, group("g")), did("b", acl.Describe, topic("t")),
			},
			want: "b Describe Topic:t; b Read Group:g",
		},
		"a peer's other program": {
			rows: []uses.Row{
				did("admin", acl.Read, group("g")), did("admin", acl.Read, topic("t"), as("report")),
				did("b", acl.Read, group("g")), did("b", acl.Describe, topic("t")),
			},
			want: "b Describe Topic:t; b Read Group:g?",
		},
		"a look":        {rows: []uses.Row{did("a", acl.Read, topic("t"), looks)}, want: "a Read Topic:t"},
		"a borrowed id": {rows: []uses.Row{did("a", acl.Read, topic("t"), as(uses.DetailsClientID))}, want: "a Read Topic:t"},
		"a reader that lists": {
			rows: []uses.Row{did("a", acl.Read, topic("t")), did("a", 0, topic(""), lists), did("b", acl.Write, topic("t")), did("b", 0, topic(""), lists)},
			want: "a Read Topic:t?; b Write Topic:t",
		},
		"a mirror of all topics": {
			rows: []uses.Row{did("m", acl.Read, topic("t"), byMirror)}, topics: []string{"t", "_sluice_schemas"},
			want: "m Read Topic:*?; m DescribeConfigs Topic:*?; " + ofMirror,
		},
		"a mirror of some topics": {
			rows: []uses.Row{did("m", acl.Read, topic("t"), byMirror)}, topics: []string{"t", "idle"},
			want: "m Describe Topic:__consumer_offsets?; m Read Topic:t; " + ofMirror,
		},
		"numbered transactional ids": {
			rows: []uses.Row{did("a", acl.Write, txn("sink-0-1")), did("a", acl.Write, txn("sink-1-3")), did("b", acl.Write, txn("tx-0")), did("c", acl.Write, txn("7"))},
			want: "a Write TransactionalId:sink-...?; b Write TransactionalId:tx-...?; c Write TransactionalId:7?",
		},
		"a stem": {rows: []uses.Row{did("a", acl.Read, group("probe-"), losesName)}, want: "a Read Group:probe-...?"},
	} {
		rules := openRules(c.stored...)
		rules.Topics = c.topics
		if got := summary(Suggest(c.rows, rules, Options{})); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestJudgeAdmitsWhatItCannotTell(t *testing.T) {
	type acls = []acl.Binding
	type counts struct{ denied, possible, details, listers int }
	orders := acl.Topic("orders")
	fromHost := allow("a", acl.Write, orders)
	fromHost.Host = "10.0.0.1"
	monthly, probes := allow("a", acl.Read, acl.Group("month-end")), prefixed(allow("a", acl.Read, acl.Group("probe-")))
	anyTopic, anyGroup, other := allow("*", acl.All, acl.Topic("*")), allow("a", acl.Read, acl.Group("*")), allow("b", acl.Read, acl.Group("g"))

	merged := []uses.Row{did("a", acl.Write, orders, losesHost)}
	unnamed := []uses.Row{did("a", acl.Read, acl.Group(""), losesName)}
	stem := []uses.Row{did("a", acl.Read, acl.Group("probe-"), losesName)}
	for name, c := range map[string]struct {
		rows                 []uses.Row
		kept, added, removed acls
		want                 counts
	}{
		"a lost host":              {rows: merged, removed: acls{fromHost}, want: counts{possible: 1}},
		"a lost host, but allowed": {rows: merged, kept: acls{anyTopic}, removed: acls{fromHost}},
		"a lost name":              {rows: unnamed, removed: acls{monthly}, want: counts{possible: 1}},
		"a lost name, but allowed": {rows: unnamed, kept: acls{anyGroup}, removed: acls{monthly}},
		"a lost name and a Deny":   {rows: unnamed, kept: acls{anyGroup}, added: acls{deny("a", acl.Read, acl.Group("g"))}, want: counts{possible: 1}},
		"a lost name and a block":  {rows: unnamed, kept: acls{monthly}, added: acls{acl.BlockOf("User:a")}, want: counts{possible: 1}},
		"another user's ACL":       {rows: unnamed, removed: acls{other}},
		"a stem and its prefix":    {rows: stem, removed: acls{probes}, want: counts{denied: 1}},
		"a stem and another name":  {rows: stem, removed: acls{monthly}},
		"a detail":                 {rows: []uses.Row{did("a", acl.Read, orders, forDetails)}, removed: acls{anyTopic}, want: counts{details: 1}},
		"a look":                   {rows: []uses.Row{did("a", acl.Read, orders, looks)}, removed: acls{anyTopic}, want: counts{denied: 1}},
		"a mirror's next topic": {
			rows: []uses.Row{did("a", acl.Read, orders, byMirror), did("a", 0, orders, byMirror, lists)},
			kept: acls{allow("a", acl.Read, orders)}, removed: acls{anyTopic}, want: counts{possible: 3, listers: 1},
		},
	} {
		before := Rules{ACLs: new(acl.Set), Topics: []string{"orders"}}.With(c.kept, nil).With(c.removed, nil)
		e := Judge(c.rows, before, Change{Added: c.added, Removed: c.removed})
		if got := (counts{len(e.Denied), len(e.Possible), len(e.Details), len(e.Listers)}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}

	if e := Judge(unnamed, openRules(), Change{Added: acls{other}}); len(e.Possible) != 1 {
		t.Errorf("the first ACL of a group may shut out a lost name, but the effect is %+v", e)
	}
}

func TestInferredReadSaysThatItIsInferred(t *testing.T) {
	topic, group := acl.Topic("t"), acl.Group("g")
	rows := []uses.Row{did("admin", acl.Read, group), did("admin", acl.Read, topic), did("b", acl.Read, group), did("b", acl.Describe, topic)}
	if got := Suggest(rows, openRules(), Options{}).Grants[0].Review; len(got) != 1 || got[0] != peerReason {
		t.Errorf("got %q", got)
	}
}
