package placement

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// fixedPoint carries out plans until one is empty. It fails if an assignment comes again, which would repeat forever.
func fixedPoint(t tb, c *Cluster, l Limits) Plan {
	t.Helper()
	seen := make(map[string]bool)
	for range 10 * len(c.Partitions) {
		plan := Next(*c, l)
		if len(plan.Moves) == 0 {
			return plan
		}
		carryOut(t, c, l, plan)

		var state []ids
		for _, p := range c.Partitions {
			state = append(state, p.Replicas)
		}
		key := fmt.Sprint(state)
		if seen[key] {
			t.Fatalf("the assignment comes again after %+v", plan.Moves)
		}
		seen[key] = true
	}
	t.Fatalf("the plans do not end")
	return Plan{}
}

// rackRanks returns the rank of each replica's rack, with draining and lost brokers last.
func rackRanks(c Cluster, p Partition) (ranks []int) {
	for _, id := range p.Replicas {
		b := c.Brokers[slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id })]
		if b.Draining || b.Away > 0 {
			ranks = append(ranks, 99)
		} else {
			ranks = append(ranks, RackRank(p.LeaderRacks, b.Rack))
		}
	}
	return ranks
}

// TestLeaderRacksReachAFixedPoint checks L6 with any racks, lists, disks and states of brokers.
func TestLeaderRacksReachAFixedPoint(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := roll(t)
		c, l := d.cluster(), testLimits()
		c.Partitions = slices.DeleteFunc(c.Partitions, func(Partition) bool { return d.IntN(2) == 0 })
		lists := [][]string{nil, {"a"}, {"b", "a"}, {"typo", "c", "a"}, {"typo"}}
		d.Shuffle(len(lists), func(i, j int) { lists[i], lists[j] = lists[j], lists[i] })
		for n := range c.Partitions {
			c.Partitions[n].LeaderRacks = lists[c.Partitions[n].ID.Topic[0]]
		}

		calm := d.IntN(2) == 0
		for n := range c.Brokers {
			b := &c.Brokers[n]
			b.Rack = []string{"", "a", "a", "b", "c"}[d.IntN(5)]
			if calm || n == 0 {
				continue
			}
			b.Disk = Disk{Total: 1e6, Free: []int64{5e4, 15e4, 9e5, 9e5}[d.IntN(4)]}
			switch d.IntN(8) {
			case 0:
				b.Draining = true
			case 1:
				b.Fenced, b.Away = true, time.Duration(d.IntN(2))*l.LostAfter
			}
		}

		checkOrder(t, d, c, l)
		start := make(map[kafkaproto.PartitionID]int)
		for _, p := range c.Partitions {
			start[p.ID] = slices.Min(rackRanks(c, p))
		}

		fixedPoint(t, &c, l)
		for _, p := range c.Partitions {
			if effectiveRacks(p.LeaderRacks, c.Brokers) == nil {
				continue
			}
			ranks := rackRanks(c, p)
			if !slices.IsSorted(ranks) || (calm && ranks[0] > start[p.ID]) {
				t.Fatalf("%v has the ranks %v in %v; its best was %d", p.Replicas, ranks, p.LeaderRacks, start[p.ID])
			}
		}
	})
}

func rackedBrokers(racks ...string) (all []Broker) {
	for n, rack := range racks {
		all = append(all, Broker{ID: kafkaproto.NodeID(n + 1), Rack: rack})
	}
	return all
}

// addPlaced adds a topic as the controller would create it.
func addPlaced(c *Cluster, r Request) {
	id := kafkaproto.TopicID{r.Topic[0]}
	for n, replicas := range Place(c.Brokers, r) {
		c.Partitions = append(c.Partitions, Partition{
			ID: kafkaproto.PartitionID{Topic: id, Partition: int32(n)}, Topic: r.Topic, Replicas: replicas, Leader: replicas[0],
			Bytes: 100, LeaderRacks: r.LeaderRacks,
		})
	}
}

func leadersOf(c Cluster, topic string) map[kafkaproto.NodeID]int {
	leaders := make(map[kafkaproto.NodeID]int)
	for _, p := range c.Partitions {
		if p.Topic == topic {
			leaders[p.Replicas[0]]++
		}
	}
	return leaders
}

func TestPlaceFollowsLeaderRacks(t *testing.T) {
	for replication := 1; replication <= 4; replication++ {
		c := Cluster{Brokers: rackedBrokers("a", "b", "c", "b")}
		r := Request{Topic: "t", Count: 12, Replication: replication, LeaderRacks: []string{"typo", "b", "c"}}
		addPlaced(&c, r)
		if got := fmt.Sprint(leadersOf(c, "t")); got != "map[2:6 4:6]" {
			t.Errorf("%d replicas: the leaders are %s", replication, got)
		}
		for _, p := range c.Partitions {
			if !slices.IsSorted(rackRanks(c, p)) {
				t.Errorf("%v is out of order", p.Replicas)
			}
		}

		c = Cluster{Brokers: c.Brokers}
		c.Brokers[1].Fenced, c.Brokers[3].Fenced = true, true
		addPlaced(&c, r)
		if got := fmt.Sprint(leadersOf(c, "t")); got != "map[3:12]" {
			t.Errorf("%d replicas, rack b is down: the leaders are %s", replication, got)
		}
	}
}

// With one replica in each rack, a new broker gets its share of the leaders only if the leading replicas move to it.
func TestNewBrokerSharesTheLeadersOfItsRack(t *testing.T) {
	c := Cluster{Brokers: rackedBrokers("a", "b", "c")}
	addPlaced(&c, Request{Topic: "other", Count: 60, Replication: 3})
	addPlaced(&c, Request{Topic: "pinned", Count: 12, Replication: 3, LeaderRacks: []string{"a"}})
	if plan := Next(c, testLimits()); len(plan.Moves) > 0 || plan.Held[0].Why != WhyBalanced {
		t.Fatalf("a new cluster has the plan %+v", plan)
	}

	c.Brokers = rackedBrokers("a", "b", "c", "a", "b", "c")
	plan := fixedPoint(t, &c, testLimits())
	if got := fmt.Sprint(leadersOf(c, "pinned")); got != "map[1:6 4:6]" || plan.Held[0].Why != WhyBalanced {
		t.Errorf("the leaders are %s, held %+v", got, plan.Held)
	}
}

func TestLargerRackSharesItsLeaders(t *testing.T) {
	c := Cluster{Brokers: rackedBrokers("a", "b", "c")}
	addPlaced(&c, Request{Topic: "t", Count: 8, Replication: 3, LeaderRacks: []string{"a"}})

	c.Brokers = rackedBrokers("a", "b", "c", "a")
	fixedPoint(t, &c, testLimits())
	if got := fmt.Sprint(leadersOf(c, "t")); got != "map[1:4 4:4]" {
		t.Errorf("the leaders are %s", got)
	}
}

func TestUnknownLeaderRackChangesNoPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := roll(t).cluster()
		want := fmt.Sprint(Next(c, testLimits()))
		for n := range c.Partitions {
			c.Partitions[n].LeaderRacks = []string{"typo"}
		}
		if got := fmt.Sprint(Next(c, testLimits())); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	})
}

func TestLeaderRacksOfManyPartitions(t *testing.T) {
	c := Cluster{Brokers: rackedBrokers("a", "b", "c", "a", "b", "c")}
	addPlaced(&c, Request{Topic: "t", Count: 2000, Replication: 3})
	for n := range c.Partitions {
		c.Partitions[n].LeaderRacks = []string{"b", "c"}
	}

	fixedPoint(t, &c, DefaultLimits())
	for _, p := range c.Partitions {
		if p.Version > 1 {
			t.Fatalf("partition %d changed %d times", p.ID.Partition, p.Version)
		}
	}
	if got := fmt.Sprint(leadersOf(c, "t")); got != "map[2:1000 5:1000]" {
		t.Errorf("the leaders are %s", got)
	}
}

func TestReplicasReturnToTheListedRacks(t *testing.T) {
	c := Cluster{Brokers: rackedBrokers("a", "b", "c")}
	addPlaced(&c, Request{Topic: "t", Count: 12, Replication: 2, LeaderRacks: []string{"a", "b"}})
	require := func(when string, want ids) {
		fixedPoint(t, &c, testLimits())
		for _, p := range c.Partitions {
			if !slices.Equal(p.Replicas, want) {
				t.Fatalf("%s, partition %d is on %v, want %v", when, p.ID.Partition, p.Replicas, want)
			}
		}
	}

	if plan := Next(c, testLimits()); len(plan.Moves) > 0 {
		t.Errorf("a new topic has the moves %+v", plan.Moves)
	}
	require("at first", ids{1, 2})
	c.Brokers[0].Draining = true
	require("during a drain", ids{2, 3})
	c.Brokers[0].Draining = false
	require("after it", ids{1, 2})
}

func TestShrinkKeepsTheListedRacks(t *testing.T) {
	all := ids{1, 3, 2}
	if got := Shrink(rackedBrokers("a", "b", "c"), all, all, Request{Replication: 2, LeaderRacks: []string{"a", "b"}}); !slices.Equal(got, ids{1, 2}) {
		t.Errorf("got %v", got)
	}
}

// The controller lists a lost broker last, and a client must not undo that.
func TestClientLeavesTheOrderAloneDuringAnOutage(t *testing.T) {
	c := Cluster{Brokers: rackedBrokers("a", "b", "c")}
	addPlaced(&c, Request{Topic: "t", Count: 3, Replication: 3})
	for n := range c.Partitions {
		c.Partitions[n].LeaderRacks = []string{"a"}
	}

	c.Brokers[0].Fenced = true
	l := testLimits()
	l.AwayUnknown = true
	if plan := Next(c, l); len(plan.Moves) > 0 || plan.Held[0].Why != WhyAway {
		t.Errorf("the plan is %+v", plan)
	}
}

func TestShrinkKeepsTheBestRackOfUnorderedReplicas(t *testing.T) {
	all := ids{1, 2, 3}
	if got := Shrink(rackedBrokers("a", "b", "c"), all, all, Request{Replication: 2, LeaderRacks: []string{"c", "b"}}); !slices.Equal(got, ids{3, 2}) {
		t.Errorf("got %v", got)
	}
}

func TestPlanNamesAListedRackWithoutSpace(t *testing.T) {
	c := Cluster{Brokers: rackedBrokers("a", "b")}
	c.Brokers[0].Disk, c.Brokers[1].Disk = Disk{Total: 1e6, Free: 9e5}, Disk{Total: 1e6, Free: 15e4}
	addPlaced(&c, Request{Topic: "t", Count: 1, Replication: 1})
	c.Partitions[0].LeaderRacks = []string{"b"}
	if plan := Next(c, testLimits()); len(plan.Moves) > 0 || plan.Held[0].Why != WhyLeaderRackFull {
		t.Errorf("the plan is %+v", plan)
	}
}

// Health advises a rebalance exactly if that does something about the racks.
func TestRackCheckAgreesWithNext(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := roll(t)
		c := Cluster{Brokers: rackedBrokers("a", "b", "c", "d", "e")}
		addPlaced(&c, Request{Topic: "t", Count: 1, Replication: 1 + d.IntN(3)})
		d.Shuffle(len(c.Brokers), func(i, j int) { c.Brokers[i].Rack, c.Brokers[j].Rack = c.Brokers[j].Rack, c.Brokers[i].Rack })
		for n := range c.Brokers {
			c.Brokers[n].Fenced, c.Brokers[n].Cordoned = d.IntN(8) == 0, d.IntN(8) == 0
		}
		p := &c.Partitions[0]
		p.LeaderRacks = [][]string{{"a"}, {"b", "a"}, {"typo", "c", "a"}, {"typo"}}[d.IntN(4)]

		plan := Next(c, testLimits())
		if got := NewRackCheck(c.Brokers).Changes(p.LeaderRacks, p.Replicas); got != (len(plan.Moves) > 0) {
			t.Fatalf("the check says %t for %+v, but the plan is %+v", got, c, plan)
		}
	})
}
