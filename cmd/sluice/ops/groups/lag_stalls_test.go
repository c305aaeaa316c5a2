package groups

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestPartitionAwaitsItsTurnWhileItsMemberCatchesUp(t *testing.T) {
	for member, want := range map[string]string{"a": "catching_up", "b": "blocked"} {
		g := &Detail{Name: "g", Members: make([]Member, 2), Lag: 1000, Partitions: []Lag{
			{Topic: "t", Partition: 0, Committed: 7, End: 507, Lag: 500, Member: "a"},
			{Topic: "t", Partition: 1, Committed: 7, End: 507, Lag: 500, Member: member},
		}}
		p := pace{meanConsumed: 5, samples: 12, behind: 12, stalls: []activity.Stall{{Topic: "t", Partition: 1, Offset: 7, Slots: 9}}}
		if got := lagCause(g, &p); got.Kind != want {
			t.Errorf("member %s has the waiting partition: got %v, want %s", member, got, want)
		}
	}
}

func TestCatchingUpNamesAHotPartition(t *testing.T) {
	g := &Detail{Name: "g", Members: make([]Member, 2), Lag: 400, Partitions: []Lag{
		{Topic: "t", Partition: 0, Committed: 7, End: 7, Member: "a"},
		{Topic: "t", Partition: 1, Committed: 7, End: 407, Lag: 400, Member: "b"},
	}}
	got := lagCause(g, &pace{meanConsumed: 1, samples: 12, behind: 12})
	if got.Kind != "catching_up" || !strings.Contains(got.Text, "Partition t/1 has 100 % of the lag") {
		t.Errorf("got %v", got)
	}
}

func TestStalledPartition(t *testing.T) {
	type partition struct {
		member  string
		lagMs   int64
		stalled int // slots
	}
	moving, behind, hung := partition{"a", 2000, 0}, partition{"a", 90_000, 0}, partition{"a", 90_000, 8}
	for name, c := range map[string]struct {
		partitions    []partition
		samples, idle int
		want          string
	}{
		"one hangs":              {[]partition{moving, hung, moving}, 12, 0, "Blocked. Partition t/1 has stayed at offset 7 for at least 40s, while others advance. Its consumer, a, may"},
		"the others lag too":     {[]partition{behind, behind, hung}, 12, 0, "Blocked. Partition t/2 "},
		"a member hangs":         {[]partition{{"b", 90_000, 0}, hung, {"a", 90_000, 9}}, 12, 0, "Blocked. Partition t/2 "},
		"too few samples":        {[]partition{moving, {"a", 90_000, 4}}, 4, 0, "Measuring."},
		"commits every 30 s":     {[]partition{behind, {"a", 30_000, 6}}, 12, 0, "Slow."},
		"partitions take turns":  {[]partition{behind, hung, hung}, 12, 0, "Slow."},
		"a first record arrives": {[]partition{behind, {"a", 1000, 50}}, 12, 0, "Slow."},
		"no longer subscribed":   {[]partition{behind, {"", 90_000, 50}}, 12, 0, "Slow."},
		"all have just stopped":  {[]partition{hung, hung}, 12, 7, "Slow."},
	} {
		g := &Detail{Name: "g", Members: make([]Member, 2)}
		p := pace{meanConsumed: 5, meanProduced: 10, samples: c.samples, behind: c.samples, idle: c.idle}
		for i, x := range c.partitions {
			g.Lag += 500
			g.Partitions = append(g.Partitions, Lag{
				Topic: "t", Partition: int32(i), Committed: 7, End: 507, Lag: 500, LagMs: &x.lagMs, Member: x.member,
			})
			p.stalls = append(p.stalls, activity.Stall{Group: "g", Topic: "t", Partition: int32(i), Offset: 7, Slots: x.stalled})
		}
		cause := lagCause(g, &p)
		got := cause.Title() + " " + cause.Text
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
