package placement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// durations sums how long repairs and drains took, and how long they had to.
type durations struct{ took, asAssigned, ideal time.Duration }

// evacuate runs a repair or drain, and notes its duration.
func (d *durations) evacuate(t *testing.T, m *production) Plan {
	t.Helper()
	before := m.String()
	last, took := m.run()
	asAssigned, ideal := m.least()
	t.Logf("%s: %s, at least %s with these senders and %s with equal ones; %d partitions lack space",
		before, took.Round(time.Minute), asAssigned.Round(time.Minute), ideal.Round(time.Minute), len(last.Unplaced))

	d.took += took
	d.asAssigned += asAssigned
	d.ideal += ideal

	m.wait()
	return last
}

// requireReturn requires that the return of the lost brokers restores the racks, and copies little more than they have lost.
func requireReturn(t *testing.T, m *production) {
	t.Helper()
	m.bringBack()
	var lost int64
	for i, p := range m.Partitions {
		for _, id := range missing(m.twin[i], p.Replicas) {
			lost += int64(oneIf(m.broker(id).Returned)) * p.Bytes
		}
	}

	m.run()
	m.wait()
	checkRacks(t, m.Cluster)
	if lost > 0 {
		t.Logf("the return copies %.2f times the lost bytes", float64(m.copied)/float64(lost))
	}
	if m.racks > 0 && m.copied > lost*11/10+m.Brokers[0].Disk.Total/10 {
		t.Errorf("the return copies %d bytes, and %d were lost", m.copied, lost)
	}
}

var productionFactors = [][]int{{3}, {2, 3, 5}, {2}}

// productionHistories each happen to a cluster and to its twin without a balancer. The comparison covers a growth of all
// partitions by a tenth, and a daily swing of 2 % besides.
var productionHistories = []struct {
	name  string
	racks []int
	run   func(t *testing.T, m *production, d *durations)
}{
	{"a zone is lost and returns", []int{3}, func(t *testing.T, m *production, d *durations) {
		m.growth = 0.1
		for id := 1; id <= len(m.Brokers); id += m.racks {
			m.lose(kafkaproto.NodeID(id))
		}

		last := d.evacuate(t, m)
		if slices.ContainsFunc(last.Unplaced, func(u Unplaced) bool { return u.Topic == "__consumer_offsets" }) {
			t.Error("a coordinator's partition is not repaired")
		}
		requireReturn(t, m)
	}},
	{"a broker is lost and returns", []int{0, 3}, func(t *testing.T, m *production, d *durations) {
		m.growth = 0.1
		m.lose(1)
		d.evacuate(t, m)
		requireReturn(t, m)
	}},
	{"a broker is lost beside a small one", []int{0, 3}, func(t *testing.T, m *production, d *durations) {
		m.growth = 0.1
		for i := range m.Brokers {
			m.Brokers[i].Disk.Total *= int64(1 + oneIf(i != 3))
		}
		m.lose(1)
		d.evacuate(t, m)
	}},
	{"a lost broker is replaced", []int{0, 3}, func(t *testing.T, m *production, d *durations) {
		m.lose(1)
		m.join(1)
		d.evacuate(t, m)
		checkEmpty(t, m.Cluster, 1)
		checkRacks(t, m.Cluster)
	}},
	{"a broker is drained", []int{0, 3}, func(t *testing.T, m *production, d *durations) {
		m.growth = 0.1
		m.broker(1).Draining = true
		if last := d.evacuate(t, m); !holds(last, WhyNoSpace) && !holds(last, WhyNoBroker) {
			checkEmpty(t, m.Cluster, 1)
		}
	}},
	{"a drain that fits ends", []int{0, 3}, func(t *testing.T, m *production, d *durations) {
		m.broker(1).Draining = true
		m.measure()
		first := Next(m.Cluster, m.limits)
		if d.evacuate(t, m); !holds(first, WhyNoSpace) && !holds(first, WhyNoBroker) {
			checkEmpty(t, m.Cluster, 1)
		}
	}},
	{"a running broker is replaced", []int{0, 3}, func(t *testing.T, m *production, d *durations) {
		m.join(1)
		m.broker(1).Draining = true
		d.evacuate(t, m)
		checkEmpty(t, m.Cluster, 1)
		checkRacks(t, m.Cluster)
	}},
	{"a smaller broker is added", []int{0, 3}, func(t *testing.T, m *production, _ *durations) {
		m.growth = 0.1
		m.join(1)
		added := &m.Brokers[len(m.Brokers)-1]
		added.Disk.Total /= 2

		m.run()
		m.wait()
		if added.Disk.Free <= 0 || added.Disk.Free == added.Disk.Total {
			t.Errorf("the added broker has %+v", added.Disk)
		}
	}},
}

// TestBalancerIsNoWorseThanNone requires that no disk fills and no partition rejects writes unless it would without the
// balancer, and that repairs and drains take little longer than their bytes and the throttles allow.
func TestBalancerIsNoWorseThanNone(t *testing.T) {
	for n, history := range productionHistories {
		t.Run(history.name, func(t *testing.T) {
			var d durations
			for seed := range tier.Of(t, 4, 0).Seeds() {
				roll := dice{rand.New(rand.NewPCG(seed, uint64(n)))}
				m := drawProduction(t, roll, history.racks[int(seed)%len(history.racks)], productionFactors[seed%3])
				m.failsOver = seed%4 >= 2
				history.run(t, m, &d)
			}
			if d.took < time.Hour { // The time between plans dominates.
				return
			}

			ratio := float64(d.took) / float64(d.asAssigned)
			t.Logf("%.2f times the least with these senders, and %.2f with equal ones", ratio, float64(d.took)/float64(d.ideal))
			if ratio > 1.3 {
				t.Error("the copies leave too much of the throttles unused")
			}
		})
	}
}

// A sender's backlog drops by a whole partition whenever a copy ends. That must not move the same leaders back and forth.
func TestSendersDoNotFlap(t *testing.T) {
	for seed := range uint64(2) {
		for _, drains := range []bool{false, true} {
			m := drawProduction(t, dice{rand.New(rand.NewPCG(seed, 9))}, 0, []int{3})
			if drains {
				m.broker(1).Draining = true
			} else {
				m.lose(1)
			}
			m.run()

			changes := make(map[kafkaproto.PartitionID]int)
			for _, move := range m.moves {
				changes[move.Partition] += oneIf(move.Copy == 0 && move.From[0] != move.To[0])
			}
			if most := slices.Max(slices.Collect(maps.Values(changes))); most > 4 {
				t.Errorf("%s, drains %v: a partition changes its leader %d times", m, drains, most)
			}
		}
	}
}
