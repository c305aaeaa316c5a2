package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// TestTopicsStaySpread checks L7 and L8 for idle topics over generated histories.
func TestTopicsStaySpread(t *testing.T) {
	checked, uneven := 0, 0
	for seed := range tier.Of(t, 60, 0).Seeds() {
		d := dice{rand.New(rand.NewPCG(seed, 0))}
		replication := []int{3, 3, 3, 2, 1}[d.IntN(5)]
		h := drawHistory(t, d, []int{0, 0, 3}[d.IntN(3)], replication, 0)
		plain := replication == 3 && h.racks == 0

		for range 4 {
			event := h.happen(replication, 0)
			wasUneven := slices.DeleteFunc(h.names(), func(topic string) bool { return slices.Max(h.leaders(topic)) <= h.most(topic) })
			earlier := len(h.moves)
			plan := h.settle()
			for _, topic := range h.names() {
				checked++
				if slices.Max(h.leaders(topic)) <= h.most(topic) {
					continue
				}

				uneven++
				harmed := event != "a drain" && event != "a loss" && !slices.Contains(wasUneven, topic)
				if replication < 3 { // Chains are scarce, and the totals of leaders come before a topic (L7).
					harmed = harmed && !h.unevenForTotals(topic, h.moves[earlier:])
				}
				if !holds(plan, WhyTopic) || harmed || (plain && h.spreadable(topic)) {
					t.Fatalf("seed %d: after %s the leaders of %s are %v:\n%s", seed, event, topic, h.leaders(topic), tell(plan))
				}
			}
		}

		if at := slices.IndexFunc(h.moves, func(m Move) bool { return m.Cause == CauseTopic && !sameSet(m.From, m.To) }); at >= 0 {
			t.Fatalf("seed %d: an idle topic causes %s", seed, h.moves[at])
		}
	}

	// The copies that are made anyway must nearly always leave replicas that permit even leaders.
	t.Logf("%d of %d topics could not be spread without a copy", uneven, checked)
	if uneven > checked/50 {
		t.Fail()
	}
}

// unevenForTotals reports whether a topic's whole excess comes from changes of leader that even out the totals and copy nothing.
func (h *history) unevenForTotals(topic string, moves []Move) bool {
	gained := make(map[kafkaproto.NodeID]int)
	for _, m := range moves {
		if m.Topic == topic && m.Cause == CauseUneven && m.Measure == Leaders && sameSet(m.From, m.To) {
			gained[m.From[0]]--
			gained[m.To[0]]++
		}
	}

	for id, led := range leadersOf(h.Cluster, topic) {
		if led-max(gained[id], 0) > h.most(topic) {
			return false
		}
	}
	return true
}

func (h *history) requireLeaders(topic string, lo, hi int) {
	h.t.Helper()
	if got := h.leaders(topic); slices.Min(got) < lo || slices.Max(got) > hi {
		h.t.Errorf("the leaders of %s are %v, want %d to %d", topic, got, lo, hi)
	}
}

func TestUndrainSpreadsEveryTopic(t *testing.T) {
	h := fixedCluster(t, 3, "__consumer_offsets", "audit", "billing", "clicks", "orders", "users")
	h.Brokers[2].Draining = true
	h.settle()
	for _, topic := range h.names() {
		h.requireLeaders(topic, 6, 6)
	}

	h.Brokers[2].Draining = false
	h.settle()
	for _, topic := range h.names() {
		h.requireLeaders(topic, 3, 5)
	}
}

func TestDeletionMovesIdlePartitions(t *testing.T) {
	h := newHistory(t, dice{}, 3, 0)
	h.grow("clicks", 6, 3, 0, 1000)
	for n := range 24 {
		h.grow(fmt.Sprint("test-", n), 1, 3, 0, float64(n%2))
	}
	h.Partitions = slices.DeleteFunc(h.Partitions, func(p Partition) bool { return p.Topic != "clicks" && p.Leader == 2 })

	h.settle()
	h.requireLeaders("clicks", 2, 2)
	for _, m := range h.moves {
		if h.of(m.Topic)[0].In > 0 {
			t.Errorf("a partition with traffic moves: %s", m)
		}
	}
}

// The brokers are added before any rate has lasted.
func TestAddedBrokersShareTheBusyTopic(t *testing.T) {
	for _, busy := range []string{"audit", "billing", "orders", "views"} {
		h := fixedCluster(t, 3, "audit", "billing", "orders", "views")
		for _, p := range h.of(busy) {
			p.In = mib
		}

		h.addBrokers(3)
		for _, b := range h.settle().Traffic {
			if b.Written != 6*mib {
				t.Errorf("%s is busy: %+v", busy, b)
			}
		}
		for _, topic := range h.names() {
			h.requireLeaders(topic, 1, 3)
		}
	}
}

// lumped has even totals, and each broker leads whole topics. Release 0.9 could leave a cluster like that.
func lumped(t *testing.T, racks []string) *history {
	h := fixedCluster(t, 3, "__consumer_offsets", "a", "b", "c", "d", "e")
	for i := range h.Brokers {
		h.Brokers[i].Rack = "r"
	}
	for i, p := range h.Partitions {
		h.Partitions[i].Replicas = ledBy(p.Replicas, kafkaproto.NodeID(1+i/24))
		h.Partitions[i].LeaderRacks = racks
	}
	return h
}

func TestUpgradeRepairsLeadersGradually(t *testing.T) {
	for _, racks := range [][]string{nil, {"r"}} {
		h := lumped(t, racks)
		if plan := Next(h.Cluster, h.limits); len(plan.Moves) == 0 || len(plan.Moves) > h.limits.Gradual+2 {
			t.Errorf("the first plan is\n%s", tell(plan))
		}

		h.settle()
		for _, topic := range h.names() {
			h.requireLeaders(topic, 3, 5)
		}
		if h.copies() > 0 || len(h.moves) > 6*7*3/2 { // Each of six topics needs at least seven moves.
			t.Errorf("racks %v: %d moves, of which %d copy", racks, len(h.moves), h.copies())
		}
	}
}

// apart has one topic on brokers 1 to 3, and the other on 4 to 6.
func apart(t *testing.T) *history {
	h := fixedCluster(t, 3, "a", "b")
	h.addBrokers(3)
	for _, p := range h.of("b") {
		for at := range p.Replicas {
			p.Replicas[at] += 3
		}
		p.Leader += 3
	}
	return h
}

// The only way to even out the bytes is to take most of events off the broker that has archive.
func TestBytesDoNotLumpATopic(t *testing.T) {
	h := newHistory(t, dice{}, 3, 0)
	h.grow("events", 12, 1, 1024*mib, 0)
	h.grow("empty", 12, 1, 0, 0)
	h.grow("archive", 1, 1, 6*1024*mib, 0)

	plan := h.settle()
	h.requireLeaders("events", 3, 5)
	h.requireLeaders("empty", 3, 5)
	if !strings.Contains(tell(plan), "would unbalance a topic's leaders") {
		t.Errorf("the plan is\n%s", tell(plan))
	}
}

func TestOnlyABusyTopicIsCopied(t *testing.T) {
	h := apart(t)
	const want = "held: replicas, bytes and leaders are balanced\nheld: broker 1 has 4 leaders of a, the mean is 2 leaders, " +
		"but no change of leader helps, and only a busy topic is worth a copy (1 other topic is uneven too)"
	if got := tell(Next(h.Cluster, h.limits)); got != want {
		t.Errorf("idle topics have the plan\n%s", got)
	}

	h.sustain("b", 200<<10, 0)
	h.settle()
	h.requireLeaders("b", 0, 3)
}
