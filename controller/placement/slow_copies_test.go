package placement

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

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

// The totals choose only among the partitions that are not moving, so slow copies make them take more small ones. That
// leaves a few more copies for traffic, but must not cost more bytes.
func TestSlowCopiesCauseFewMore(t *testing.T) {
	type cost struct{ bytes, copies, refining int64 }

	// join sums the moves after three brokers have joined.
	join := func(settle func(*history)) (c cost) {
		for seed := range 30 {
			h := newHistory(t, dice{rand.New(rand.NewPCG(uint64(seed), 9))}, 3+seed%3, 0)
			for range 8 {
				h.addTopic(3, 3*mib)
			}
			h.settle()
			h.addBrokers(3)

			h.moves, h.copied = nil, 0
			settle(h)
			c.bytes += h.copied
			c.copies += int64(h.copies())
			h.moves = slices.DeleteFunc(h.moves, func(m Move) bool { return m.Cause != CauseTopic && m.Cause != CauseTraffic })
			c.refining += int64(h.copies())
		}
		return c
	}

	instant, slow := join(func(h *history) { h.settle() }), join((*history).settleSlowly)
	t.Logf("instant copies cost %+v, and slow ones %+v", instant, slow)
	if slow.bytes > instant.bytes || slow.copies > instant.copies*11/10 || slow.refining > 3*instant.refining {
		t.Error("slow copies cost too much more")
	}
}

// Idle replicas are copied at once, and must not fill the added brokers while those of the busy topic are under way.
func TestSlowCopiesShareTheBusyTopic(t *testing.T) {
	for _, busy := range []string{"audit", "views"} {
		for _, bytes := range []int64{0, 200 * mib, 1024 * mib} {
			h := fixedCluster(t, 3, "audit", "billing", "orders", "views")
			h.limits.SmallBytes = math.MaxInt64
			for _, p := range h.of(busy) {
				p.In, p.Bytes = mib, bytes
			}

			h.addBrokers(3)
			h.settleSlowly()
			for _, b := range Next(h.Cluster, h.limits).Traffic {
				if b.Written != 6*mib {
					t.Errorf("%s has partitions of %d bytes: %+v", busy, bytes, b)
				}
			}
			for _, topic := range h.names() {
				h.requireLeaders(topic, 1, 3)
			}
		}
	}
}

func TestSaturatedSourceCausesNoMoreCopies(t *testing.T) {
	h := fixedCluster(t, 3, "audit", "billing", "orders", "views")
	h.settle()
	for i, p := range h.Partitions { // A leader sends the copy, so the saturated broker must lead nothing.
		if p.Replicas[0] == 1 {
			h.Partitions[i].Replicas = ledBy(p.Replicas, p.Replicas[1])
		}
	}
	h.assignment()
	h.addBrokers(3)
	h.limits.Reorders = 0

	h.Brokers[0].Saturated = time.Minute
	h.settle()
	h.Brokers[0].Saturated = 0
	h.settle()
	for _, m := range h.moves {
		if slices.ContainsFunc(m.To, func(id kafkaproto.NodeID) bool { return id <= 3 && !slices.Contains(m.From, id) }) {
			t.Errorf("an old broker gets a replica: %s", m)
		}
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
