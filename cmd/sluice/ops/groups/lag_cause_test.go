package groups

import (
	"cmp"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
)

func TestLagCause(t *testing.T) {
	for _, c := range []struct {
		want, state, kind  string
		members, slots     int
		consumed, produced float32
		lag                int64
		lagMs              *int64
		blocker            *Blocker
	}{
		{want: "Stopped.", lag: 5},
		{want: "Stopped.", members: 1, slots: 20, produced: 10, lag: 5000},
		{want: "Measuring.", members: 1, slots: 4, produced: 10, lag: 5000},
		{want: "Slow.", members: 1, slots: 20, consumed: 4, produced: 10, lag: 5000},
		{want: "Slow.", slots: 20, consumed: 4, produced: 10, lag: 5000},
		{want: "Slow.", kind: "share", members: 1, slots: 20, consumed: 4, produced: 10, lag: 5000},
		{want: "Catching up.", members: 1, slots: 20, consumed: 30, produced: 10, lag: 5000},
		{want: "", members: 1, slots: 20, consumed: 10, produced: 10, lag: 50},
		{want: "", members: 1, slots: 20, lag: 1, lagMs: new(int64(0))},
		{want: "", members: 1, slots: 20, consumed: 10, produced: 10, lag: 5, lagMs: new(int64(40)), blocker: &Blocker{Offset: 7, Reached: true}},
		{want: "", members: 1, slots: 20, produced: 10, lag: 5000, lagMs: new(int64(2000))},
		{want: "Stopped.", members: 1, slots: 20, lag: 5000, lagMs: new(int64(0))},
		{want: "", state: "PreparingRebalance"},
		{want: "Rebalancing.", state: "Reconciling", members: 2, lag: 5},
		{want: "Blocked.", members: 1, lag: 5, blocker: &Blocker{Offset: 7, Reached: true}},
		{want: "Stopped.", lag: 5, blocker: &Blocker{Offset: 9}},
	} {
		g := &Detail{
			Name: "g", State: c.state, Type: c.kind, Members: make([]Member, c.members), Lag: c.lag,
			Partitions: []Lag{{Topic: "t", Committed: 7, End: 7 + c.lag, Lag: c.lag, LagMs: c.lagMs, BlockedBy: c.blocker}},
		}
		series := func(k activity.Key, value func(slotsAgo float32) float32) activity.Series {
			s := activity.Series{Key: k}
			for i := range c.slots {
				s.Values = append(s.Values, value(float32(c.slots-1-i)))
			}
			return s
		}
		p := paceOf(g, &activity.Report{Series: []activity.Series{
			series(activity.Key{Metric: activity.Lag, Topic: "t", Group: "g"}, func(ago float32) float32 {
				return float32(c.lag) - 5*ago*(c.produced-c.consumed)
			}),
			series(activity.Key{Metric: activity.Consumed, Topic: "t", Group: "g"}, func(float32) float32 {
				return cmp.Or(c.consumed, activity.Unknown) // as the sampler reports offsets that stand still
			}),
			series(activity.Key{Metric: activity.RecordsIn, Topic: "t"}, func(float32) float32 { return c.produced }),
		}})
		got := lagCause(g, &p).Title()
		if got != c.want || p.meanConsumed != float64(c.consumed) || p.meanProduced != float64(c.produced) {
			t.Errorf("%+v: %q with %v consumed and %v produced", c, got, p.meanConsumed, p.meanProduced)
		}
	}
}

func TestIdleShareGroupConsumesNothing(t *testing.T) {
	for _, c := range []struct {
		members        int
		rate, measured float32
	}{{1, 2, 2.00004}, {0, 2, 2.00004}, {0, 1000, 1000.5}} {
		g := &Detail{Name: "g", Type: "share", Members: make([]Member, c.members), Lag: 5000, Partitions: []Lag{{Topic: "t", End: 5000, Lag: 5000}}}
		lag := activity.Series{Key: activity.Key{Metric: activity.Lag, Topic: "t", Group: "g"}}
		in := activity.Series{Key: activity.Key{Metric: activity.RecordsIn, Topic: "t"}}
		for i := range 20 {
			lag.Values = append(lag.Values, 5*c.rate*float32(i))
			in.Values = append(in.Values, c.measured)
		}

		p := paceOf(g, &activity.Report{Series: []activity.Series{lag, in}})
		if cause := lagCause(g, &p); Rate(p.meanConsumed) != "0/s" || cause.Kind != "stopped" {
			t.Errorf("%+v: consumes %s, with the cause %v", c, Rate(p.meanConsumed), cause)
		}
	}
}

func TestReplayDoesNotHideFinishedJobs(t *testing.T) {
	g := &Detail{Name: "g", Type: "share", Members: make([]Member, 1), Lag: 800, Partitions: []Lag{{Topic: "t", End: 1000, Lag: 800}}}
	lag := activity.Series{Key: activity.Key{Metric: activity.Lag, Topic: "t", Group: "g"}, Values: []float32{0, 0, 1000, 950, 900, 850, 800}}

	p := paceOf(g, &activity.Report{Series: []activity.Series{lag}})
	if cause := lagCause(g, &p); cause.Kind != "catching_up" || p.meanProduced != 0 {
		t.Errorf("%v are produced, with the cause %v", p.meanProduced, cause)
	}
}
