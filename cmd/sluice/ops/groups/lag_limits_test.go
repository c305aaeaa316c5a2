package groups

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestHotPartition(t *testing.T) {
	for name, c := range map[string]struct {
		kind string
		lags map[string][]int64
		want string
	}{
		"hot":                 {lags: map[string][]int64{"t": {10, 980, 10}}, want: "t/1 has 98 %"},
		"even":                {lags: map[string][]int64{"t": {400, 600, 500}}},
		"trivial":             {lags: map[string][]int64{"t": {0, 30, 0}}},
		"only partition":      {lags: map[string][]int64{"t": {9000}}},
		"only one of a topic": {lags: map[string][]int64{"t": {9000}, "u": {1, 2}}},
		"share group":         {kind: "share", lags: map[string][]int64{"t": {10, 980, 10}}},
	} {
		g := &Detail{Type: c.kind}
		for topic, lags := range c.lags {
			for i, lag := range lags {
				g.Lag += lag
				g.Partitions = append(g.Partitions, Lag{Topic: topic, Partition: int32(i), Lag: lag})
			}
		}
		if got := hotPartitionText(g); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestQuotaIsNamedOnlyForTheGroupsClients(t *testing.T) {
	member := activity.Client{Principal: "User:ann", ClientID: "app", Host: "10.0.0.1"}
	namesake := activity.Client{Principal: "User:bob", ClientID: "app", Host: "10.0.0.1"}
	stranger := activity.Client{Principal: "User:ann", ClientID: "tool", Host: "10.0.0.1"}
	g := &Detail{Name: "g", Members: []Member{{ClientID: "app", Host: "/10.0.0.1"}}}
	explain := func(throttled activity.Client, hidden acl.Resource) string {
		report := activity.Report{GroupClients: []activity.Client{member, stranger}}
		report.Add(activity.Report{Throttles: []activity.Throttle{
			{Client: throttled, Group: "g", Quota: "consumer_byte_rate", Entity: "user=ann", Limit: 2000},
		}})
		report.KeepGroupThrottles()
		report.Restrict(func(r acl.Resource) bool { return r != hidden })
		return quotaText(g, report.Throttles)
	}

	if got := explain(member, acl.Resource{}); !strings.Contains(got, "consumer_byte_rate of user=ann (2.0 kB/s per broker) throttles app@10.0.0.1") {
		t.Errorf("a throttled member: %q", got)
	}
	if got := explain(member, acl.Cluster()); !strings.Contains(got, "quota consumer_byte_rate throttles") {
		t.Errorf("without Describe on the cluster: %q", got)
	}
	if got := explain(member, acl.Group("g")) + explain(namesake, acl.Resource{}) + explain(stranger, acl.Resource{}); got != "" {
		t.Errorf("a hidden group, another user or another client: %q", got)
	}
}

func TestBlockerAlwaysHasAName(t *testing.T) {
	for want, b := range map[string]Blocker{
		"The open transaction tx stops":            {TransactionalID: "tx", ProducerID: new(int64(7))},
		"The open transaction of producer 7 stops": {ProducerID: new(int64(7))},
		"An open transaction stops":                {},
	} {
		b.Reached = true
		if got := evidentCause(&Detail{Partitions: []Lag{{Topic: "t", BlockedBy: &b}}}).Text; !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAdviceCountsIdleMembers(t *testing.T) {
	for _, c := range []struct {
		kind, state, assignor string
		partitions            []int
		want                  string
	}{
		{"classic", "Stable", "range", []int{2, 2, 0, 0}, "range assignor leaves 2 of 4 members idle"},
		{"consumer", "Stable", "range", []int{2, 0}, "group.remote.assignor"},
		{"classic", "Stable", "roundrobin", []int{2, 0}, "subscribe to the same topics"},
		{"classic", "Stable", "range", []int{1, 1, 0}, "No partition is left for 1 of 3 members"},
		{"classic", "Stable", "range", []int{2, 2}, "add more"},
		{"consumer", "Reconciling", "uniform", []int{2, 0}, "add more"},
	} {
		g := &Detail{Type: c.kind, State: c.state, ProtocolType: "consumer", Protocol: c.assignor}
		for _, n := range c.partitions {
			g.Members = append(g.Members, Member{Partitions: n})
		}
		if got := slowAdvice(g, &pace{}); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
