package placement

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestPlaceAvoidsFillingDisks(t *testing.T) {
	const tib = 1 << 40
	for name, c := range map[string]struct {
		total       int64
		free        []int64
		replication int
		want        []int // replicas of 12 partitions on each broker
	}{
		"one is filling":        {100, []int64{90, 50, 25, 19}, 1, []int{4, 4, 4, 0}},
		"all are filling alike": {1000, []int64{50, 55, 51, 60}, 1, []int{3, 3, 3, 3}},
		"one is full":           {1000, []int64{5, 5, 5, -1}, 1, []int{4, 4, 4, 0}},
		"the fullest is spared": {100, []int64{90, 90, 15, 5}, 3, []int{12, 12, 12, 0}},
		"no choice":             {100, []int64{90, 90, -5}, 3, []int{12, 12, 12}},
		"a large disk":          {100 * tib, []int64{90 * tib, tib / 2, tib / 10}, 1, []int{6, 6, 0}},
	} {
		var brokers []Broker
		for i, free := range c.free {
			brokers = append(brokers, Broker{ID: kafkaproto.NodeID(i), Disk: Disk{Total: c.total, Free: free}})
		}
		got := make([]int, len(brokers))
		for _, replicas := range Place(brokers, Request{Topic: "t", Count: 12, Replication: c.replication}) {
			for _, id := range replicas {
				got[id]++
			}
			if c.replication > 1 && brokers[replicas[0]].Disk.Pressure() > 0 {
				t.Errorf("%s: a filling broker leads %v", name, replicas)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v replicas, want %v", name, got, c.want)
		}
	}
}

// onDisks builds a cluster of brokers 1 and up with disks of 1000 bytes, and a partition of 100 bytes per list of replicas.
func onDisks(free []int64, replicas ...ids) Cluster {
	var c Cluster
	for i, f := range free {
		c.Brokers = append(c.Brokers, Broker{ID: kafkaproto.NodeID(i + 1), Disk: Disk{Total: 1000, Free: f}})
	}
	for i, r := range replicas {
		c.Partitions = append(c.Partitions, Partition{
			ID: kafkaproto.PartitionID{Partition: int32(i)}, Topic: "t", Replicas: r, Leader: r[0], Bytes: 100,
		})
	}
	return c
}

func TestNearlyFullDisk(t *testing.T) {
	limits := testLimits()
	limits.Tolerance = 100
	with := func(c Cluster, change func(*Cluster)) Cluster { change(&c); return c }
	const stuck = "broker 1 is low on disk space, and no other broker can take its replicas: add a broker or disk space, or lower the retention"
	const balanced = "replicas, bytes and leaders are balanced"
	for name, c := range map[string]struct {
		cluster Cluster
		want    []string
	}{
		"sheds up to the upper watermark": {onDisks([]int64{50, 900}, ids{1}, ids{1}, ids{1}), []string{
			"t-0: [1] -> [2], copies 100 B: broker 1 is low on disk space", "t-1: [1] -> [2], copies 100 B: broker 1 is low on disk space",
		}},
		"waits above the lower watermark": {onDisks([]int64{110, 900}, ids{1}), []string{balanced}},
		"counts deleted replicas": {
			with(onDisks([]int64{50, 900}, ids{1}), func(c *Cluster) { c.Brokers[0].Disk.Freeing = 100 }), []string{balanced},
		},
		"fills no other disk": {onDisks([]int64{50, 290}, ids{1}), []string{stuck}},
		"gives up leadership": {onDisks([]int64{50, 900}, ids{1, 2}), []string{
			"t-0: [1 2] -> [2 1], copies nothing: broker 1 is low on disk space", stuck,
		}},
		"redirects a reassignment": {with(onDisks([]int64{-5, 900, 900}, ids{2, 1}), func(c *Cluster) {
			c.Partitions[0].Moving, c.Partitions[0].Adding = true, ids{1}
		}), []string{"t-0: [2 1] -> [2 3], copies 100 B: broker 1 is low on disk space", stuck}},
		"a drain fills no disk": {with(onDisks([]int64{900, 150}, ids{1}, ids{1}), func(c *Cluster) { c.Brokers[0].Draining = true }), []string{
			"t-0: [1] -> [2], copies 100 B: broker 1 is draining",
			"1 partition needs reassignment, but no eligible broker has the disk space: add a broker or disk space",
		}},
	} {
		plan := Next(c.cluster, limits)
		var got []string
		for _, m := range plan.Moves {
			got = append(got, m.String())
		}
		for _, h := range plan.Held {
			got = append(got, h.String())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s:\n%q\nwant\n%q", name, got, c.want)
		}
	}
}

// diskWorld is a cluster whose disks also hold other data.
type diskWorld struct {
	Cluster
	other []int64
}

func (w *diskWorld) measure() {
	stored := loads(w.Cluster, func(Broker) bool { return true })[Bytes]
	for i := range w.Brokers {
		d := &w.Brokers[i].Disk
		d.Free = d.Total - w.other[i] - int64(stored[i])
	}
}

// settle carries out plans until there is none, checks L5, and returns the number of replicas that were copied.
func (w *diskWorld) settle(t *rapid.T) (copies int) {
	for range 200 {
		w.measure()
		before, plan := slices.Clone(w.Brokers), Next(w.Cluster, testLimits())
		uniform := compareDisks(before).uniform
		if len(plan.Moves) == 0 {
			for _, b := range before {
				explained := slices.ContainsFunc(plan.Held, func(h Held) bool { return h.Why == WhyNoSpace && h.Broker == b.ID })
				if b.Disk.Pressure() == 2 && !explained && !uniform {
					t.Fatalf("broker %d stays nearly full without a reason: %v", b.ID, plan.Held)
				}
			}
			return copies
		}
		carryOut(t, &w.Cluster, testLimits(), plan)
		w.measure()
		for i, b := range w.Brokers {
			if b.Disk.Free < before[i].Disk.Free && b.Disk.Pressure() == 2 && !uniform {
				t.Fatalf("%v leave broker %d nearly full: %+v", plan.Moves, b.ID, b.Disk)
			}
		}
		for _, m := range plan.Moves {
			if m.Copy > 0 {
				copies++
			}
		}
	}
	t.Fatalf("the plans do not end")
	return copies
}

// TestUnevenDisksDoNotOscillate lets the use of every disk rise and fall by 6%, as it does between retention checks.
func TestUnevenDisksDoNotOscillate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := roll(t)
		w := diskWorld{Cluster: d.cluster()}
		w.Partitions = slices.DeleteFunc(w.Partitions, func(p Partition) bool { return p.ID.Partition%5 != 0 })
		stored := loads(w.Cluster, func(Broker) bool { return true })[Bytes]
		for i := range w.Brokers {
			total := (int64(stored[i]) + 2000) * int64([]int{100, 105, 115, 150, 300}[d.IntN(5)]) / 100
			w.Brokers[i].Disk.Total = total
			w.other = append(w.other, int64(d.IntN(2000)))
		}
		swing := make([]int64, len(w.Brokers))
		for i, b := range w.Brokers {
			swing[i] = b.Disk.Total * int64(d.between(-6, 6)) / 100
		}
		var copies []int
		for range 20 {
			moved := 0
			for _, sign := range []int64{1, -1} {
				for i := range w.other {
					w.other[i] += sign * swing[i]
				}
				moved += w.settle(t)
			}
			if copies = append(copies, moved); moved == 0 {
				return
			}
		}
		t.Fatalf("replicas keep moving: %v per cycle", copies)
	})
}
