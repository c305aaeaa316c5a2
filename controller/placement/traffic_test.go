package placement

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// traffic returns what each broker that takes replicas serves and writes, and the same of the busiest partitions.
func (h *history) traffic() (brokers [2][]float64, largest [2]float64) {
	for _, b := range h.takers() {
		var served, written float64
		for _, p := range h.Partitions {
			if p.Replicas[0] == b.ID {
				served += p.In + p.Out
			}
			if slices.Contains(p.Replicas, b.ID) {
				written += p.In
			}
			largest = [2]float64{max(largest[0], p.In+p.Out), max(largest[1], p.In)}
		}
		brokers[0] = append(brokers[0], served)
		brokers[1] = append(brokers[1], written)
	}
	return brokers, largest
}

// checkTraffic requires the target where no partition is too busy or too large for it, and otherwise an explanation.
func (h *history) checkTraffic(plan Plan, when string) {
	h.t.Helper()
	brokers, largest := h.traffic()
	for at, m := range []Measure{Rate, Written} {
		mean := meanOf(brokers[at])
		if slices.Max(brokers[at]) <= max(1.2*mean, mean+h.limits.SmallRate)+1 {
			continue
		}

		explained := slices.ContainsFunc(plan.Held, func(h Held) bool { return h.Measure == m })
		reachable := largest[at] < mean/4 && plan.After[Bytes].Within
		if !explained || reachable {
			h.t.Fatalf("%s, the %s are %.0f, and the largest partition has %.0f:\n%s", when, m, brokers[at], largest[at], tell(plan))
		}
	}
}

// TestTrafficIsShared checks L7 over generated histories in which rates also change. Rates that waver afterwards must not
// bring an assignment back.
func TestTrafficIsShared(t *testing.T) {
	for seed := range tier.Of(t, 40, 0).Seeds() {
		d := dice{rand.New(rand.NewPCG(seed, 1))}
		h := drawHistory(t, d, 0, 3, 3*mib)
		for range 3 {
			event := h.happen(3, 3*mib)
			p := &h.Partitions[d.IntN(len(h.Partitions))]
			p.sustain(p.In*h.skew(1), p.Out*h.skew(1))
			h.checkTraffic(h.settle(), "after "+event)
		}

		steady := slices.Clone(h.Partitions)
		seen := []string{h.assignment()}
		for range 6 {
			for i, p := range steady {
				waver := 1 + 0.02*(2*d.Float64()-1)
				h.Partitions[i].sustain(p.In*waver, p.Out*waver)
			}
			h.settle()

			now := h.assignment()
			if now != seen[len(seen)-1] && slices.Contains(seen, now) {
				t.Fatalf("seed %d: an assignment comes back", seed)
			}
			seen = append(seen, now)
		}
	}
}

// skewedReads has a topic whose four partitions on broker 1 are read at a rate, among idle ones.
func skewedReads(t *testing.T, rate float64) *history {
	h := fixedCluster(t, 3, "busy", "idle")
	for _, p := range h.of("busy") {
		if p.Leader == 1 {
			p.sustain(0, rate)
		}
	}
	return h
}

func TestLeadersMoveForReads(t *testing.T) {
	h := skewedReads(t, 20*mib)
	plan := Next(h.Cluster, h.limits)
	if got := plan.Traffic[0]; got.Served != 80*mib || got.ServedAfter != 40*mib {
		t.Errorf("broker 1 has %+v", got)
	}
	if got := plan.Moves[0].Reason(); got != "broker 1 serves 80.0 MiB/s, the mean is 26.7 MiB/s" {
		t.Errorf("the reason is %q", got)
	}

	h.settle()
	h.requireLeaders("busy", 3, 5)
	if h.copies() > 0 || len(h.moves) > 4 {
		t.Errorf("%d moves, of which %d copy", len(h.moves), h.copies())
	}
}

func TestTrafficThatMovesNothing(t *testing.T) {
	each := func(change func(p *Partition)) func(*history) {
		return func(h *history) {
			for i := range h.Partitions {
				change(&h.Partitions[i])
			}
		}
	}

	for name, c := range map[string]struct {
		change func(*history)
		says   string
	}{
		"a light cluster": {each(func(p *Partition) { p.sustain(0, p.Out/20) }), ""},
		"a short job":     {each(func(p *Partition) { p.LastingOut = 0 }), "uses each partition's peak of the last day"},
		"a past job":      {each(func(p *Partition) { p.Out = 0 }), ""},
		"the rule is off": {func(h *history) { h.limits.SmallRate = 0 }, ""},
		"one partition": {func(h *history) {
			h.sustain("busy", 0, 1000)
			h.of("busy")[7].sustain(0, 90*mib)
		}, "no move helps: partition busy-7 alone exceeds the mean"},
	} {
		h := skewedReads(t, 20*mib)
		c.change(h)

		plan := Next(h.Cluster, h.limits)
		if len(plan.Moves) > 0 || !strings.Contains(tell(plan), c.says) || len(plan.Held) != 1+oneIf(c.says != "") {
			t.Errorf("%s:\n%s", name, tell(plan))
		}
	}
}

func TestReplicasMoveForWrites(t *testing.T) {
	h := apart(t)
	h.sustain("b", 5*mib, 0)
	h.checkTraffic(h.settle(), "at the end")

	// Each of three brokers must go from 12 replicas of the busy topic to 7, and may need an idle one in return.
	if brokers, _ := h.traffic(); slices.Max(brokers[1]) > 35*mib || h.copies() > 2*3*5 {
		t.Errorf("after %d copies the brokers write %.0f", h.copies(), brokers[1])
	}
}

func TestSaturatedDisks(t *testing.T) {
	saturate := func(h *history, lasted time.Duration, brokers ...int) Plan {
		for _, id := range brokers {
			h.Brokers[id-1].Saturated = lasted
		}
		return h.settle()
	}
	added := func() *history {
		h := fixedCluster(t, 3, "a", "b")
		h.addBrokers(1)
		return h
	}
	busy := func() *history {
		h := apart(t)
		h.sustain("b", 5*mib, 0)
		return h
	}

	for name, c := range map[string]struct {
		h       *history
		lasted  time.Duration
		brokers []int
		copies  bool
	}{
		"the sources":             {added(), time.Minute, []int{1, 2, 3}, false},
		"the sources, for long":   {added(), saturationPatience, []int{1, 2, 3}, true},
		"the destination":         {added(), time.Hour, []int{4}, false},
		"the sources, by traffic": {busy(), time.Minute, []int{4, 5, 6}, false},
	} {
		plan := saturate(c.h, c.lasted, c.brokers...)
		if copies := c.h.copies() > 0; copies != c.copies || (!copies && !strings.Contains(tell(plan), "a saturated disk")) {
			t.Errorf("%s: %d copies, and then\n%s", name, c.h.copies(), tell(plan))
		}
	}

	h := added()
	h.Brokers[0].Draining = true
	saturate(h, time.Minute, 1, 2, 3, 4)
	checkEmpty(t, h.Cluster, 1)

	h = added()
	h.limits.SmallRate = 0
	if plan := saturate(h, time.Minute, 1, 2, 3, 4); !holds(plan, WhyBalanced) || h.copies() == 0 {
		t.Errorf("without the traffic rule: %d copies, and then\n%s", h.copies(), tell(plan))
	}
}

// A plan holds up the controller's other work, so it must not try every exchange between brokers that can make none.
func TestSaturatedDisksAreNotSearched(t *testing.T) {
	const partitions = 600
	h := newHistory(t, dice{}, 3, 0)
	h.grow("a", partitions, 1, 100*mib, 0)
	for i := range h.Brokers {
		h.Brokers[i].Saturated = time.Minute
	}
	for _, p := range h.of("a") {
		if p.Leader == 1 {
			p.Bytes *= 2
		}
	}

	plan := Next(h.Cluster, h.limits)
	if len(plan.Moves) > 0 || !holds(plan, WhyNoMove) {
		t.Fatalf("the plan is\n%s", tell(plan))
	}
	for _, held := range plan.Held {
		if n := held.Refused.Saturated; n == 0 || n > 2*partitions {
			t.Errorf("%s", held)
		}
	}
}
