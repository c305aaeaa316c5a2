package groups

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestSilenceCause(t *testing.T) {
	// A broker of 0.12 reports no wait.
	dead := activity.SilentMember{ID: "dead", ClientID: "app", Host: "h", SilentMs: 60_400, TimeoutMs: 1_800_000}
	awaited := dead
	awaited.WaitMs = 239_600
	unused := activity.SilentMember{ID: "id", ClientID: "app", Host: "h", SilentMs: 6000, TimeoutMs: 45_000, WaitMs: 39_000, Unused: true}

	for name, c := range map[string]struct {
		state, kind string
		live, dead  int // partitions, of two
		silent      activity.SilentMember
		want        string
	}{
		"has partitions":        {"Stable", "consumer", 1, 1, dead, "no heartbeat for 1m, and is removed after 30m. The group waits up to 29m more."},
		"rebalance ends sooner": {"PreparingRebalance", "consumer", 0, 0, awaited, "removed after 5m. The group waits up to 4m more."},
		"is idle":               {"Stable", "consumer", 2, 0, dead, ""},
		"worker of a queue":     {"Stable", "share", 2, 2, dead, ""},
		"sole reader":           {"Stable", "share", 1, 1, dead, "remove-members GROUP --silent"},
		"id holds up a join":    {"PreparingRebalance", "consumer", 0, 0, unused, "member id 6s ago and has not joined with it. The group waits up to 39s more."},
		"id holds up nothing":   {"Stable", "consumer", 1, 1, unused, ""},
	} {
		g := &Detail{
			State: c.state, Type: c.kind, Partitions: make([]Lag, 2),
			Members: []Member{{ID: "live", Partitions: c.live}, {ID: "dead", Partitions: c.dead}},
		}
		if got := silenceCause(g, []activity.SilentMember{c.silent}).Text; (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestShortenedIDRemovesNobody(t *testing.T) {
	prefix := strings.Repeat("x", 300)
	members := []Member{{ID: prefix + "-dead"}, {ID: prefix + "-live"}}
	silent := []activity.SilentMember{{ID: prefix, SilentMs: 60_000}}
	if got, err := (Removal{Silent: true}).choose(members, silent); err == nil {
		t.Errorf("removes %v", got)
	}
	if got, err := (Removal{MemberIDs: []string{prefix + "-dead"}}).choose(members, silent); err != nil || len(got) != 1 {
		t.Errorf("by its full id: %v, %v", got, err)
	}
}

func TestMembersOfTheSameNameAreToldApart(t *testing.T) {
	g := &Detail{Lag: 408, Partitions: []Lag{
		{Member: "app@h", memberID: "a", Lag: 200}, {Member: "app@h", memberID: "b", Lag: 2}, {Member: "app@h", memberID: "a", Lag: 206},
	}}
	if got := slowMemberText(g); !strings.Contains(got, "Member app@h (a) has 99 % of the lag") {
		t.Errorf("got %q", got)
	}
	g.Partitions[1].memberID = "a"
	if got := slowMemberText(g); got != "" {
		t.Errorf("the only member is blamed: %q", got)
	}
}
