package activity

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

func everything(acl.Resource) bool { return true }

func TestRepeatsAreLoggedOnceAMinute(t *testing.T) {
	var l Decisions
	c := clock.NewManual(time.Unix(1000, 0))
	var counts []int64
	for i := range 121 {
		if line, due := l.Add(Decision{Subject: Subject{Kind: RequestRejected}, Reason: strconv.Itoa(i)}, c); due {
			counts = append(counts, line.Count)
		}
		c.Advance(time.Second)
	}
	all := l.Visible(1, everything)
	if !slices.Equal(counts, []int64{1, 60, 60}) || len(all) != 1 || all[0].Count != 121 || all[0].Reason != "120" {
		t.Errorf("logged %v, listed %+v", counts, all)
	}
}

func TestFloodDisplacesOnlyItsKind(t *testing.T) {
	for addresses, limit := range map[int]int{1: maxNewPerAddress, 1000: maxNewPerKind} {
		var l Decisions
		c := clock.NewManual(time.Unix(1000, 0))
		l.Add(Decision{Subject: Subject{Kind: MemberRemoved}}, c)
		for minute := range 12 {
			c.Advance(time.Minute)
			lines := 0
			for i := range 1000 {
				id := strconv.Itoa(minute*1000+i) + strings.Repeat("é", 500)
				if _, due := l.Add(Decision{Subject: Subject{Kind: LoginFailed, ClientID: id, Address: strconv.Itoa(i % addresses)}}, c); due {
					lines++
				}
			}
			if lines != limit+1 {
				t.Fatalf("%d lines in a minute, want %d and one for the rest", lines, limit)
			}
		}
		all := l.Visible(1, everything)
		if len(all) != maxDecisions || len(l.bySubject) != maxDecisions || all[0].Kind != MemberRemoved || len(all[99].ClientID) > maxTextBytes+3 {
			t.Errorf("%d decisions, among them %+v and %+v", len(all), all[0], all[99])
		}
	}
}

func TestDecisionsNeedDescribe(t *testing.T) {
	var l Decisions
	for _, r := range []string{acl.Topic("a").String(), acl.Topic("b").String(), acl.Group("b").String(), acl.TransactionalID("b").String(), "Subject:b"} {
		l.Add(Decision{Subject: Subject{Resource: r}}, clock.System)
	}
	var seen []string
	for _, d := range l.Visible(1, func(r acl.Resource) bool { return r.Name != "b" }) {
		seen = append(seen, d.Resource)
	}
	if !slices.Equal(seen, []string{"Topic:a", "Subject"}) || l.Visible(1, func(r acl.Resource) bool { return r != acl.Cluster() }) != nil {
		t.Errorf("visible: %q", seen)
	}
}

func TestRebalancesOfTwoCoordinators(t *testing.T) {
	var old, next Rebalances
	c := clock.NewManual(time.Unix(1000, 0))
	for range MaxRebalances + 5 {
		old.Start("g", Rebalance{Cause: "joined"}, c)
		old.Start("g", Rebalance{Cause: "left", Overlaps: true}, c)
		c.Advance(time.Second)
		old.End("g", true, c)
	}
	old.Start("g", Rebalance{Cause: "left"}, c)
	old.End("g", false, c)
	c.Advance(time.Second)
	next.Start("g", Rebalance{Cause: "slow_poll"}, c)
	var report, other Report
	report.AddRebalances("g", old.Of("g"))
	other.AddRebalances("g", next.Of("g"))
	report.Add(other)
	all := report.Rebalances["g"]
	if len(all) != MaxRebalances || !all[0].Running || all[1].Running || all[1].DurationMs != nil || *all[2].DurationMs != 1000 || all[2].OtherChanges != 1 {
		t.Errorf("rebalances: %+v", all)
	}
	if report.Restrict(func(r acl.Resource) bool { return r != acl.Group("g") }); len(report.Rebalances) > 0 {
		t.Error("a hidden group is reported")
	}
	for i := range 5 * minGroups {
		old.Start(strconv.Itoa(i), Rebalance{}, c)
	}
	if len(old.recent)+len(old.older) > 2*minGroups || old.Of("g") != nil || old.Of(strconv.Itoa(4*minGroups)) == nil {
		t.Errorf("%d and %d groups are kept", len(old.recent), len(old.older))
	}
}

func TestRebalancesExpireOnlyForAbsentGroups(t *testing.T) {
	var l Rebalances
	c := clock.NewManual(time.Unix(1000, 0))
	for _, group := range []string{"stable", "deleted", "moved"} {
		l.Start(group, Rebalance{Cause: "joined"}, c)
	}
	for i := range minGroups { // They fill both maps.
		l.Start(strconv.Itoa(i), Rebalance{}, c)
	}
	c.Advance(time.Hour)
	l.Start("moved", Rebalance{Cause: "left"}, c)
	c.Advance(time.Second)

	l.Expire([]string{"stable"}, time.Hour, c)
	if len(l.Of("stable")) != 1 || len(l.Of("moved")) != 2 || len(l.recent)+len(l.older) != 2 {
		t.Errorf("%d and %d groups are kept; stable has %v, moved has %v", len(l.recent), len(l.older), l.Of("stable"), l.Of("moved"))
	}
}

func TestOnlyLastingRepeatsPersist(t *testing.T) {
	var l Decisions
	c := clock.NewManual(time.Unix(1000, 0))
	for i, step := range []struct {
		after time.Duration
		want  bool
	}{{0, false}, {time.Second, false}, {time.Second, false}, {8 * time.Second, true}, {5 * time.Minute, true}, {time.Hour, false}, {time.Minute, false}} {
		c.Advance(step.after)
		if got := l.Persists(Subject{Resource: "a"}, c); got != step.want {
			t.Errorf("step %d: got %v", i, got)
		}
	}

	for i := range 3 * maxRepeats {
		if l.Persists(Subject{Resource: strconv.Itoa(i)}, c) || len(l.repeats) > maxRepeats {
			t.Fatalf("name %d persists, or %d are tracked", i, len(l.repeats))
		}
	}
}
