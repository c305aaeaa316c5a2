package groups

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestConstantRebalancingCausesLag(t *testing.T) {
	now := time.Unix(1e6, 0)
	for _, c := range []struct {
		want, cause, kind string
		n, members        int
		lag               int64
		apart             time.Duration
		removed, together bool
	}{
		{want: "rebalancing", cause: "slow_poll", removed: true, n: 3, apart: 5 * time.Minute, lag: 9},
		{want: "rebalancing", cause: "left", n: 5, apart: time.Minute, members: 1, lag: 9},
		{want: "measuring", cause: "left", kind: "share", n: 5, apart: time.Minute, members: 1, lag: 9},
		{want: "", cause: "left", n: 5, apart: time.Minute, members: 1},
		{want: "stopped", cause: "left", n: 5, apart: time.Minute, lag: 9},
		{want: "measuring", cause: "left", n: 9, apart: 2 * time.Minute, members: 1, lag: 9},
		{want: "measuring", cause: "joined", n: 9, apart: time.Second, members: 1, lag: 9},
		{want: "measuring", cause: "session_timeout", removed: true, together: true, n: 9, members: 1, lag: 9},
	} {
		var all []activity.Rebalance
		for i := range c.n {
			all = append(all, activity.Rebalance{
				AtMs: now.Add(-time.Duration(i) * c.apart).UnixMilli(), Cause: c.cause, Removed: c.removed, Overlaps: c.together && i < c.n-1,
				ClientID: "app", Host: "h",
			})
		}
		g := &Detail{Name: "g", Type: c.kind, Members: make([]Member, c.members), Lag: c.lag}
		g.Explain(&activity.Report{Rebalances: map[string][]activity.Rebalance{"g": all}}, now)
		if p := g.Progress; p.Kind != c.want || p.Kind == "rebalancing" && !strings.Contains(p.Text, "app@h") {
			t.Errorf("%+v: %+v", c, p.Cause)
		}
	}
}

func TestRecordsDeletedBeforeTheyWereRead(t *testing.T) {
	g := &Detail{Lag: 170, Partitions: []Lag{
		{Topic: "t", Committed: -1, Start: 60, End: 100}, {Topic: "t", Partition: 1, Committed: 10, Start: 60, End: 100},
		{Topic: "t", Partition: 2, Committed: 60, Start: 60, End: 100},
	}}
	if c := lagCause(g, &pace{}); !strings.Contains(c.Text, "50 records of t/1 before") || !strings.Contains(c.Text, "--to start --topic t:1") {
		t.Errorf("cause: %+v", c)
	}
	g.Members = make([]Member, 1) // It reads another topic.
	if c := lagCause(g, &pace{}); c.Kind == "records_deleted" {
		t.Errorf("cause: %+v", c)
	}
}
