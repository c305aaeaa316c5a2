package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const gib = 1 << 30

// begin marks a partition as on its way from one broker to another, which must be among its replicas.
func begin(p *Partition, from, to kafkaproto.NodeID) {
	p.Moving, p.Automatic = true, true
	p.Adding, p.Removing = ids{to}, ids{from}
}

func lose(b *Broker) { b.Fenced, b.Away = true, time.Hour }

// copied lists the partitions that a plan begins to copy.
func copied(plan Plan) (numbers []int32) {
	for _, m := range plan.Moves {
		if !sameSet(m.From, m.To) && !m.Reverts() {
			numbers = append(numbers, m.Partition.Partition)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// Broker 1 is drained, and broker 6 alone takes its replicas, because the others are cordoned.
func TestLimitsOfSendersAndReceivers(t *testing.T) {
	type replica struct {
		leader kafkaproto.NodeID
		bytes  int64
	}
	for name, test := range map[string]struct {
		replicas []replica
		change   func(c *Cluster)
		want     []int32
	}{
		"each sender has a large copy": {replicas: []replica{{2, 200 * gib}, {2, 100 * gib}, {3, 200 * gib}}, want: []int32{0, 2}},
		"small copies pass a large one": {
			replicas: []replica{{2, 200 * gib}, {2, 100 * gib}, {2, 4 * gib}, {2, 0}}, want: []int32{2, 3},
			change: func(c *Cluster) { c.Partitions[0].Replicas = ids{2, 6}; begin(&c.Partitions[0], 1, 6) },
		},
		"a receiver has two senders": {replicas: []replica{{2, gib}, {3, 3 * gib}, {4, 2 * gib}, {5, mib}}, want: []int32{1, 2, 3}},
		"a saturated receiver has one": {
			replicas: []replica{{2, gib}, {3, 2 * gib}}, want: []int32{1},
			change: func(c *Cluster) { c.Brokers[5].Saturated = time.Minute },
		},
		"overdue copies block no other": {
			replicas: []replica{{2, 20 * gib}, {3, 20 * gib}, {2, 20 * gib}, {4, 20 * gib}}, want: []int32{2, 3},
			change: func(c *Cluster) {
				for i := range 2 {
					c.Partitions[i].Replicas[1], c.Partitions[i].Overdue = 6, true
					begin(&c.Partitions[i], 1, 6)
				}
			},
		},
		"one drain passes the copies for balance": {
			replicas: []replica{{2, 20 * gib}, {3, 20 * gib}, {4, 30 * gib}, {5, 20 * gib}}, want: []int32{2},
			change: func(c *Cluster) {
				for i := range 2 {
					c.Partitions[i].Replicas[1] = 6
					begin(&c.Partitions[i], 5, 6)
				}
			},
		},
		"one repair passes the drains": {
			replicas: []replica{{2, 20 * gib}, {3, 20 * gib}, {4, 30 * gib}, {5, 20 * gib}}, want: []int32{2},
			change: func(c *Cluster) {
				for i := range 2 {
					c.Partitions[i].Replicas[1], c.Partitions[i+2].Replicas[1] = 6, 9
					begin(&c.Partitions[i], 1, 6)
				}
			},
		},
	} {
		c := Cluster{Brokers: brokersIn("", "", "", "", "", "")}
		for i := range 5 {
			c.Brokers[i].Draining, c.Brokers[i].Cordoned = i == 0, true
		}
		for i, r := range test.replicas {
			c.Partitions = append(c.Partitions, parts(r.bytes, ids{r.leader, 1})...)
			c.Partitions[i].ID.Partition = int32(i)
		}
		if test.change != nil {
			test.change(&c)
		}

		if plan := Next(c, DefaultLimits()); !slices.Equal(copied(plan), test.want) {
			t.Errorf("%s: want copies of %v:\n%s", name, test.want, tell(plan))
		}
	}
}

func TestAddedBrokersReceiveLargePartitionsInParallel(t *testing.T) {
	h := newHistory(t, dice{}, 6, 0)
	h.limits = DefaultLimits()
	h.grow("t", 60, 3, 15*gib, 0)
	h.addBrokers(3)
	if plan := Next(h.Cluster, h.limits); len(copied(plan)) < 5 {
		t.Errorf("six brokers could send:\n%s", tell(plan))
	}
}

func TestDrainedLeaderSharesTheSending(t *testing.T) {
	c := Cluster{Brokers: brokersIn("", "", ""), Partitions: parts(20*gib, slices.Repeat([]ids{{1, 2}}, 6)...)}
	c.Brokers[0].Draining = true
	if plan := Next(c, DefaultLimits()); len(copied(plan)) != 1 || len(plan.Moves) != 4 || plan.Moves[3].To[0] != 2 {
		t.Error(tell(plan))
	}
}

// Broker 2 leads all partitions of the lost broker 1, and broker 3 could send some of the five that wait to broker 4.
func TestBusySenderSharesOnlyALongRepair(t *testing.T) {
	for bytes, want := range map[int64]int{20 * gib: 2, 2 * gib: 0} {
		c, l := Cluster{Brokers: brokersIn("", "", "", ""), Partitions: parts(bytes, slices.Repeat([]ids{{2, 3, 1}}, 6)...)}, DefaultLimits()
		l.Moves, l.Tolerance = 1, 100
		lose(&c.Brokers[0])
		if plan := Next(c, l); len(copied(plan)) != 1 || len(plan.Moves) != 1+want {
			t.Error(tell(plan))
		}
	}
}

// Broker 5 is the only one in the leaders' rack. While it restarts, broker 2 sends the drain of broker 1.
func TestBusySenderKeepsTheLeaderRacks(t *testing.T) {
	for _, down := range []bool{false, true} {
		c := Cluster{Brokers: brokersIn("b", "b", "c", "b", "a"), Partitions: parts(20*gib, slices.Repeat([]ids{{5, 2, 3, 1}}, 6)...)}
		c.Brokers[0].Draining, c.Brokers[4].Fenced = true, down
		for i := range c.Partitions {
			c.Partitions[i].LeaderRacks = []string{"a"}
			if down {
				c.Partitions[i].Leader = 2
			}
		}

		if plan := Next(c, DefaultLimits()); len(plan.Moves) != 1 || plan.Moves[0].To[0] != 5 {
			t.Errorf("down %v:\n%s", down, tell(plan))
		}
	}
}

// Brokers 2 and 4 share a rack. The replica on broker 3 is the only one in its rack, so broker 1 takes one of theirs.
func TestSheddingGivesUpNoRack(t *testing.T) {
	c := Cluster{Brokers: brokersIn("a", "b", "c", "b"), Partitions: parts(50, ids{2, 3, 4})}
	c.Brokers[0].Disk = Disk{Total: 1000, Free: 1000}
	c.Brokers[2].Disk = Disk{Total: 1000, Free: 50}
	if plan := Next(c, DefaultLimits()); len(plan.Moves) != 1 || !slices.Contains(plan.Moves[0].To, 3) {
		t.Error(tell(plan))
	}
}

// filling has a lost broker 1 with ten partitions of 50 bytes, and a broker 3 that stores 600 of 1000 bytes.
func filling() Cluster {
	c := Cluster{Brokers: brokersIn("", "", ""), Partitions: parts(50, slices.Repeat([]ids{{2, 1}}, 10)...)}
	c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{3}, Leader: 3, Bytes: 600})
	c.Brokers[2].Disk = Disk{Total: 1000, Free: 400}
	lose(&c.Brokers[0])
	return c
}

func TestRepairLeavesRoomForProducers(t *testing.T) {
	first := func(n int32) (numbers []int32) {
		for i := range n {
			numbers = append(numbers, i)
		}
		return numbers
	}
	for name, test := range map[string]struct {
		change   func(c *Cluster, l *Limits)
		want     []int32
		unplaced int
	}{
		"a repair":        {func(*Cluster, *Limits) {}, first(4), 6},
		"a lower floor":   {func(_ *Cluster, l *Limits) { l.MinFree = 0.1 }, first(6), 4},
		"no floor":        {func(_ *Cluster, l *Limits) { l.MinFree = 0 }, first(7), 3},
		"a drain":         {func(c *Cluster, _ *Limits) { c.Brokers[0].Draining = true }, first(4), 6},
		"a large disk":    {func(c *Cluster, _ *Limits) { scale(c, 16<<30) }, first(4), 6},
		"other files":     {func(c *Cluster, _ *Limits) { c.Brokers[2].Disk.Total = 100_000 }, first(4), 6},
		"a rebuild":       {func(c *Cluster, _ *Limits) { c.Partitions[10].Rebuilding, c.Brokers[2].Disk.Free = ids{3}, 1000 }, first(4), 0},
		"the coordinator": {func(c *Cluster, _ *Limits) { c.Partitions[9].Topic = "__consumer_offsets" }, []int32{0, 1, 2, 9}, 6},
		"the most at risk": {func(c *Cluster, _ *Limits) {
			c.Brokers = append(c.Brokers, Broker{ID: 4, Cordoned: true})
			for i := range 8 {
				c.Partitions[i].Replicas = ids{2, 1, 4}
			}
		}, []int32{0, 1, 8, 9}, 6},
		"copies under way": {func(c *Cluster, _ *Limits) {
			for i := range 3 {
				c.Partitions[i].Replicas = ids{2, 3}
				begin(&c.Partitions[i], 1, 3)
			}
		}, []int32{3}, 3},
	} {
		c, l := filling(), DefaultLimits()
		l.Bytes, l.Tolerance = 1<<60, 100
		test.change(&c, &l)
		if plan := Next(c, l); !slices.Equal(copied(plan), test.want) || len(plan.Unplaced) != test.unplaced {
			t.Errorf("%s: want copies of %v, and %d unplaced, not %d:\n%s", name, test.want, test.unplaced, len(plan.Unplaced), tell(plan))
		}
	}
}

func scale(c *Cluster, factor int64) {
	for i := range c.Partitions {
		c.Partitions[i].Bytes *= factor
	}
	for i := range c.Brokers {
		c.Brokers[i].Disk.Total *= factor
		c.Brokers[i].Disk.Free *= factor
	}
}

func TestNamedSpaceLetsTheRepairFinish(t *testing.T) {
	c := filling()
	plan := Next(c, DefaultLimits())
	at := slices.IndexFunc(plan.Held, func(h Held) bool { return h.Why == WhyNoSpace })
	if at < 0 || !strings.Contains(plan.Held[at].String(), "(378 B)") {
		t.Fatal(tell(plan))
	}

	space := plan.Held[at].Space
	c.Brokers = append(c.Brokers, Broker{ID: 4, Disk: Disk{Total: space, Free: space}})
	if plan := Next(c, DefaultLimits()); len(copied(plan)) != 10 {
		t.Error(tell(plan))
	}
}

// Brokers 1 and 4 share a rack. Broker 3 has room for one of the three partitions.
func TestNamedSpaceSpreadsTheRacks(t *testing.T) {
	c, l := Cluster{Brokers: brokersIn("a", "b", "c", "a"), Partitions: parts(80, slices.Repeat([]ids{{1, 2, 4}}, 3)...)}, DefaultLimits()
	l.Tolerance = 100
	c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{3}, Leader: 3, Bytes: 700})
	c.Brokers[0].Disk = Disk{Total: 1000, Free: 760}
	c.Brokers[2].Disk = Disk{Total: 1000, Free: 300}

	plan := Next(c, l)
	if len(copied(plan)) != 1 || len(plan.Unplaced) != 2 || plan.Unplaced[0].Cause != CauseRack || plan.Unplaced[0].Rack != "c" {
		t.Fatalf("%+v are unplaced:\n%s", plan.Unplaced, tell(plan))
	}

	space := plan.Unplaced[0].Space + plan.Unplaced[1].Space
	c.Brokers = append(c.Brokers, Broker{ID: 5, Rack: "c", Disk: Disk{Total: space, Free: space}})
	if plan := Next(c, l); len(copied(plan)) != 3 || len(plan.Unplaced) > 0 {
		t.Errorf("%+v are unplaced:\n%s", plan.Unplaced, tell(plan))
	}
}

// Broker 3 has room for four of broker 1's partitions above the floor, and for five above a drain's.
func TestDrainLeavesRoom(t *testing.T) {
	for name, test := range map[string]struct {
		partitions       int
		change           func(c *Cluster)
		copies, unplaced int
	}{
		"it fits":                 {5, func(*Cluster) {}, 5, 0},
		"it does not fit":         {6, func(*Cluster) {}, 4, 2},
		"it would fill the disk":  {5, func(c *Cluster) { c.Partitions[0].Bytes = 90 }, 3, 2},
		"the broker is lost":      {5, func(c *Cluster) { lose(&c.Brokers[0]) }, 5, 0},
		"a replica has no broker": {6, func(c *Cluster) { c.Partitions[5].Replicas, c.Partitions[5].Bytes = ids{2, 1, 3}, 0 }, 5, 0},
		"a replica has no leader": {6, func(c *Cluster) { c.Partitions[5].Leader = -1 }, 5, 0},
		"two drains fit only singly": {6, func(c *Cluster) {
			c.Brokers = append(c.Brokers, Broker{ID: 4, Draining: true})
			c.Partitions[5].Replicas = ids{2, 4}
		}, 4, 2},
		"the coordinators go further": {8, func(c *Cluster) {
			for i := range 6 {
				c.Partitions[i].Topic = "__consumer_offsets"
			}
		}, 6, 2},
		"it has grown near its end": {1, func(c *Cluster) { c.Partitions[1].Bytes, c.Brokers[2].Disk.Free = 835, 165 }, 1, 0},
		"it has grown too much":     {1, func(c *Cluster) { c.Partitions[1].Bytes, c.Brokers[2].Disk.Free = 851, 149 }, 0, 1},
		"it ends like its peers":    {7, func(c *Cluster) { c.Brokers[1].Disk = Disk{Total: 360, Free: 10} }, 7, 0},
		"copies under way hide that it does not fit": {6, func(c *Cluster) {
			for i := range 4 {
				c.Partitions[i].Replicas = ids{2, 3}
				begin(&c.Partitions[i], 1, 3)
			}
		}, 0, 0},
	} {
		c, l := filling(), DefaultLimits()
		l.Tolerance = 100
		c.Brokers[0] = Broker{ID: 1, Draining: true}
		c.Partitions = slices.Delete(c.Partitions, test.partitions, 10)
		test.change(&c)

		plan := Next(c, l)
		if len(copied(plan)) != test.copies || len(plan.Unplaced) != test.unplaced {
			t.Errorf("%s: want %d copies, and %d unplaced, not %d:\n%s", name, test.copies, test.unplaced, len(plan.Unplaced), tell(plan))
		}
		if got := fmt.Sprint(plan.Crowded); name == "it fits" && got != "[{3 150 0.15}]" {
			t.Errorf("the warning is about %s", got)
		}
	}
}

// Broker 4 is in the rack of the draining broker 1. It has room for four partitions above the floor, and for five above a drain's.
func TestDrainFillsARackOnlyIfThatKeepsTheRacks(t *testing.T) {
	for name, test := range map[string]struct {
		partitions, sharing int
		otherFree           int64
		shared, crowded     bool
	}{
		"it keeps them":             {partitions: 5, otherFree: 1000, crowded: true},
		"it cannot keep them":       {partitions: 6, otherFree: 1000, sharing: 2},
		"it has not kept them":      {partitions: 5, otherFree: 1000, sharing: 1, shared: true},
		"it would not end if roomy": {partitions: 6, otherFree: 70, sharing: 1, crowded: true},
	} {
		c := Cluster{Brokers: brokersIn("a", "b", "c", "a", "b"), Partitions: parts(50, slices.Repeat([]ids{{2, 3, 1}}, test.partitions)...)}
		c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{4}, Leader: 4, Bytes: 600})
		if test.shared {
			c.Partitions = append(c.Partitions, Partition{Topic: "v", Replicas: ids{2, 3, 5}, Leader: 2})
		}
		c.Brokers[0].Draining = true
		c.Brokers[1].Disk = Disk{Total: 2000, Free: 1700}
		c.Brokers[3].Disk = Disk{Total: 1000, Free: 400}
		c.Brokers[4].Disk = Disk{Total: test.otherFree, Free: test.otherFree}

		plan := Next(c, DefaultLimits())
		if len(plan.Unplaced) > 0 || plan.SharingRacks != test.sharing || (len(plan.Crowded) > 0) != test.crowded {
			t.Errorf("%s: %d partitions share a rack, and %v are crowded:\n%s", name, plan.SharingRacks, plan.Crowded, tell(plan))
		}
	}
}

// Brokers 2 and 3 have all partitions. Broker 4 is 78 % full, and lacks only those that the lost broker 1 still has.
func TestSmallSurvivorIsNoReplacement(t *testing.T) {
	for name, test := range map[string]struct {
		lostDisk     int64
		left, copies int
	}{
		"the lost disk was equal":     {lostDisk: 1000, left: 2, copies: 2},
		"the lost disk was larger":    {lostDisk: 2000, left: 2},
		"the lost disk is unknown":    {left: 2, copies: 2},
		"the disk would nearly fill":  {left: 4},
		"an equal disk would as well": {lostDisk: 1000, left: 4},
	} {
		c := Cluster{Brokers: brokersIn("", "", "", ""), Partitions: parts(40, slices.Repeat([]ids{{2, 3, 1}}, test.left)...)}
		c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{2, 3, 4}, Leader: 2, Bytes: 780})
		lose(&c.Brokers[0])
		c.Brokers[0].Disk.Total = test.lostDisk
		c.Brokers[1].Disk = Disk{Total: 2000, Free: 1100}
		c.Brokers[2].Disk = c.Brokers[1].Disk
		c.Brokers[3].Disk = Disk{Total: 1000, Free: 220}
		if plan := Next(c, DefaultLimits()); len(copied(plan)) != test.copies {
			t.Errorf("%s:\n%s", name, tell(plan))
		}
	}
}

// Broker 1 is lost with two partitions left, and broker 4 is 78 % full.
func TestReplacementNeedsNoHistory(t *testing.T) {
	for name, test := range map[string]struct {
		rack      string
		peerDisks Disk
		returned  bool
		copies    int
	}{
		"it ends like its peers":        {"a", Disk{Total: 1000, Free: 140}, false, 2},
		"it ends a little fuller":       {"a", Disk{Total: 1050, Free: 190}, false, 2},
		"its peers have larger disks":   {"a", Disk{Total: 2000, Free: 1140}, false, 2},
		"it is in another rack":         {"d", Disk{Total: 1000, Free: 140}, false, 2},
		"it is a lost rack's survivor":  {"b", Disk{Total: 1000, Free: 140}, false, 0},
		"it is half of a returned rack": {"a", Disk{Total: 1050, Free: 190}, true, 0},
	} {
		c := Cluster{Brokers: brokersIn("a", "b", "c", test.rack), Partitions: parts(40, ids{2, 3, 1}, ids{3, 2, 1})}
		c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{2, 3, 4}, Leader: 2, Bytes: 780})
		lose(&c.Brokers[0])
		c.Brokers[1].Disk, c.Brokers[2].Disk = test.peerDisks, test.peerDisks
		c.Brokers[3].Disk, c.Brokers[3].Returned = Disk{Total: 1000, Free: 220}, test.returned
		if plan := Next(c, DefaultLimits()); len(copied(plan)) != test.copies {
			t.Errorf("%s:\n%s", name, tell(plan))
		}
	}
}

// Broker 2 is 93 % full, broker 4 is 70 % full, and only broker 3 can take broker 1's replicas.
func TestOneFullBrokerLowersNoOtherFloor(t *testing.T) {
	c := Cluster{Brokers: brokersIn("", "", "", ""), Partitions: parts(40, slices.Repeat([]ids{{2, 4, 1}}, 8)...)}
	c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{2, 3, 4}, Leader: 2, Bytes: 610})
	lose(&c.Brokers[0])
	c.Brokers[1].Disk = Disk{Total: 1000, Free: 70}
	c.Brokers[2].Disk = Disk{Total: 900, Free: 290}
	c.Brokers[3].Disk = Disk{Total: 1330, Free: 400}
	if plan := Next(c, DefaultLimits()); len(copied(plan)) != 2 {
		t.Error(tell(plan))
	}
}

func TestCopyToAFillingDiskIsStopped(t *testing.T) {
	const stopped = "t-0: [2 3] -> [2 1], copies nothing: the copy to broker 3 is stopped, because its disk is filling"
	for name, test := range map[string]struct {
		free   int64
		change func(c *Cluster)
		stops  bool
	}{
		"a repair a little below its floor": {120, func(*Cluster) {}, false},
		"a repair at half of its floor":     {70, func(*Cluster) {}, true},
		"space is being freed":              {70, func(c *Cluster) { c.Brokers[2].Disk.Freeing = 50 }, false},
		"the operator's own repair":         {70, func(c *Cluster) { c.Partitions[0].Automatic = false }, false},
		"a drain":                           {70, func(c *Cluster) { c.Brokers[0].Draining = true }, false},
		"a drain at half of its floor":      {30, func(c *Cluster) { c.Brokers[0].Draining = true }, true},
		"a copy for balance":                {70, func(c *Cluster) { c.Brokers[0] = Broker{ID: 1, Disk: Disk{Total: 1000, Free: 150}} }, true},
		"the operator's own move": {15, func(c *Cluster) {
			c.Brokers[0] = Broker{ID: 1, Disk: Disk{Total: 1000, Free: 150}}
			c.Partitions[0].Automatic = false
		}, false},
	} {
		c := filling()
		c.Partitions[0].Replicas = ids{2, 3}
		begin(&c.Partitions[0], 1, 3)
		c.Brokers[2].Disk.Free = test.free
		test.change(&c)
		if got := tell(Next(c, DefaultLimits())); strings.Contains(got, stopped) != test.stops {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

func TestRepairEndsWhenItsRackReturns(t *testing.T) {
	for automatic, want := range map[bool]int{true: 1, false: 0} {
		c := Cluster{Brokers: brokersIn("a", "b", "c", "a"), Partitions: parts(gib, ids{1, 2, 4})}
		begin(&c.Partitions[0], 3, 4)
		c.Partitions[0].Automatic = automatic
		if plan := Next(c, DefaultLimits()); len(plan.Moves) != want || (automatic && !slices.Equal(plan.Moves[0].To, ids{1, 2, 3})) {
			t.Errorf("automatic %v:\n%s", automatic, tell(plan))
		}
	}
}

// Broker 3 is 75 % full, and either partition would span three racks with it.
func TestReturnedBrokerKeepsTheFloorWhileItsRackIsIncomplete(t *testing.T) {
	for incomplete, want := range map[bool]int{true: 0, false: 2} {
		c := Cluster{Brokers: brokersIn("a", "b", "c", "a", "c"), Partitions: parts(80, ids{1, 2, 4}, ids{2, 1, 4})}
		c.Partitions = append(c.Partitions, Partition{Topic: "u", Replicas: ids{3}, Leader: 3, Bytes: 750})
		c.Brokers[2].Disk, c.Brokers[2].Returned = Disk{Total: 1000, Free: 250}, true
		c.Brokers[4].Disk = Disk{Total: 1000, Free: 1}
		if incomplete {
			lose(&c.Brokers[4])
		}

		plan := Next(c, DefaultLimits())
		plan.Moves = slices.DeleteFunc(plan.Moves, func(m Move) bool { return m.Cause != CauseRack })
		if len(plan.Moves) != want {
			t.Errorf("incomplete %v:\n%s", incomplete, tell(plan))
		}
	}
}

func TestRackCheckWithEqualBrokers(t *testing.T) {
	if id, ok := NewRackCheck(brokersIn("a", "b", "b")).Adds([]string{"b"}, ids{1}); id != 2 || !ok {
		t.Errorf("got %d, %v", id, ok)
	}
}
