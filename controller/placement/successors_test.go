package placement

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// takenOver counts the partitions of a stopped broker that each other broker gets.
func takenOver(c Cluster, stopped kafkaproto.NodeID) map[kafkaproto.NodeID]int {
	counts := make(map[kafkaproto.NodeID]int)
	for _, p := range c.Partitions {
		if p.Replicas[0] == stopped {
			counts[p.Replicas[1]]++
		}
	}
	return counts
}

// Whichever broker stops, no broker of another rack gets much more than its share of a new topic.
func TestNewTopicSpreadsOverAllSurvivors(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := roll(t)
		brokers, racks := d.between(3, 12), 3*d.IntN(2)
		survivors := brokers - 1
		if racks > 0 {
			brokers -= brokers % racks
			survivors = brokers - brokers/racks
		}

		h := newHistory(t, d, brokers, racks)
		h.grow(fmt.Sprint("t", d.IntN(100)), d.between(1, 20*brokers), d.between(2, 3), 0, 0)
		leaders := h.leaders(h.Partitions[0].Topic)
		for i, b := range h.Brokers {
			share := float64(leaders[i]) / float64(survivors)
			for id, count := range takenOver(h.Cluster, b.ID) {
				if float64(count) > share+3 {
					t.Fatalf("broker %d gets %d partitions of broker %d, and its share is %.1f", id, count, b.ID, share)
				}
			}
		}

		for i := range h.Partitions {
			h.Partitions[i].AsPlaced = true
		}
		w := newWork(h.Cluster, h.limits)
		w.spreadSuccessors()
		if len(w.plan.Moves) > 0 {
			t.Fatalf("a new topic is reordered:\n%s", tell(w.plan))
		}
	})
}

func TestSmallTopicsSpreadTogether(t *testing.T) {
	h := newHistory(t, dice{}, 3, 0)
	for n := range 120 {
		h.grow(fmt.Sprint("topic-", n), 1, 3, 0, 0)
	}
	for _, b := range h.Brokers {
		for id, count := range takenOver(h.Cluster, b.ID) {
			if count > 26 {
				t.Errorf("broker %d gets %d of the 40 partitions of broker %d", id, count, b.ID)
			}
		}
	}
}

// fixedSuccessors has a topic of 120 partitions as release 0.10 placed it on three brokers.
func fixedSuccessors(t *testing.T, asPlaced bool) *history {
	h := newHistory(t, dice{}, 3, 0)
	h.Partitions = parts(0, slices.Repeat([]ids{{1, 2, 3}, {2, 1, 3}, {3, 1, 2}}, 40)...)
	for i := range h.Partitions {
		h.Partitions[i].AsPlaced = asPlaced
	}
	return h
}

func TestFollowersOfExistingTopicsAreReordered(t *testing.T) {
	h := fixedSuccessors(t, true)
	h.settle()
	for _, b := range h.Brokers {
		for id, count := range takenOver(h.Cluster, b.ID) {
			if count != 20 {
				t.Errorf("broker %d gets %d partitions of broker %d", id, count, b.ID)
			}
		}
	}

	changesMore := func(m Move) bool { return m.From[0] != m.To[0] || !sameSet(m.From, m.To) }
	if len(h.moves) != 60 || slices.ContainsFunc(h.moves, changesMore) {
		t.Errorf("the moves are %v", h.moves)
	}
}

func TestFollowersThatKeepTheirOrder(t *testing.T) {
	away, ranked := fixedSuccessors(t, true), fixedSuccessors(t, true)
	away.Brokers[2].Fenced = true
	ranked.Brokers = brokersIn("a", "b", "c")
	for i := range ranked.Partitions {
		p := &ranked.Partitions[i]
		p.Replicas, p.Leader, p.LeaderRacks = ids{1, 2, 3}, 1, []string{"a", "b"}
	}

	for name, h := range map[string]*history{"an operator's": fixedSuccessors(t, false), "a broker is away": away, "leader racks": ranked} {
		if h.settle(); len(h.moves) > 0 {
			t.Errorf("%s: %v", name, h.moves)
		}
	}
}
