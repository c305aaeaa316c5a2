package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

// settleSlowly carries out plans while each copy advances by 50 MiB between two of them.
func (h *history) settleSlowly() {
	h.t.Helper()
	left := make(map[*Partition]int64)
	for range 100 * len(h.Partitions) {
		plan := Next(h.Cluster, h.limits)
		if len(plan.Moves)+len(left) == 0 {
			return
		}

		h.carryOut(plan)
		h.assignment()
		for _, m := range plan.Moves {
			if !sameSet(m.From, m.To) {
				p := h.of(m.Topic)[m.Partition.Partition]
				p.Moving = true
				p.Adding = slices.DeleteFunc(slices.Clone(m.To), func(id kafkaproto.NodeID) bool { return slices.Contains(m.From, id) })
				left[p] = p.Bytes
			}
		}

		for p := range left {
			if left[p] < 0 {
				p.Moving, p.Adding = false, nil
				delete(left, p)
				continue
			}
			left[p] -= 50 * mib
		}
	}
	h.t.Fatalf("the plans do not end")
}

// Some more copies remain, because the totals choose only among the partitions that are not moving.
func TestSlowCopiesCauseFewMore(t *testing.T) {
	// copies counts those for topics and traffic after three brokers have joined.
	copies := func(settle func(*history)) (n int) {
		for seed := range 30 {
			h := newHistory(t, dice{rand.New(rand.NewPCG(uint64(seed), 9))}, 3+seed%3, 0)
			for range 8 {
				h.addTopic(3, 3*mib)
			}
			h.settle()
			h.addBrokers(3)

			h.moves = nil
			settle(h)
			h.moves = slices.DeleteFunc(h.moves, func(m Move) bool { return m.Cause != CauseTopic && m.Cause != CauseTraffic })
			n += h.copies()
		}
		return n
	}

	instant, slow := copies(func(h *history) { h.settle() }), copies((*history).settleSlowly)
	t.Logf("%d instant copies, %d slow ones", instant, slow)
	if slow > 3*instant {
		t.Error("slow copies cause over three times as many")
	}
}

func TestCopiesForTrafficWaitForReassignments(t *testing.T) {
	for _, rate := range []float64{200 << 10, 5 * mib} { // for the topic, and also for the traffic
		h := apart(t)
		h.sustain("b", rate, 0)
		p := h.of("a")[0]
		p.Moving, p.Adding = true, p.Replicas[2:]
		if plan := Next(h.Cluster, h.limits); len(plan.Moves) > 0 || !holds(plan, WhyLimit) {
			t.Errorf("at %.0f bytes per second, the plan is\n%s", rate, tell(plan))
		}
	}
}
