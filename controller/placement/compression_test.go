package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

// compressing is a cluster of four brokers with 36 equal partitions, on disks that store 1/ratio of each.
type compressing struct {
	Cluster
	ratio float64
}

const compressingDisk = 1 << 30

func newCompressing(ratio, fill float64) *compressing {
	var replicas []ids
	for range 9 {
		replicas = append(replicas, ids{1, 2, 3}, ids{2, 3, 4}, ids{3, 4, 1}, ids{4, 1, 2})
	}

	size := int64(ratio * fill * compressingDisk / 27)
	c := &compressing{Cluster{Brokers: brokersIn("", "", "", ""), Partitions: parts(size, replicas...)}, ratio}
	c.finish(nil)
	return c
}

// finish completes moves, and measures the disks.
func (c *compressing) finish(moves []Move) {
	for _, m := range moves {
		c.Partitions[m.Partition.Partition].Replicas = m.To
	}
	for i := range c.Brokers {
		c.Brokers[i].Disk = Disk{Total: compressingDisk, Free: compressingDisk}
	}

	for i := range c.Partitions {
		p := &c.Partitions[i]
		p.InSync = slices.DeleteFunc(slices.Clone(p.Replicas), func(id kafkaproto.NodeID) bool { return c.Brokers[id-1].Fenced })
		p.Leader = p.InSync[0]
		for _, id := range p.Replicas {
			c.Brokers[id-1].Disk.Free -= int64(float64(p.Bytes) / c.ratio)
		}
	}
}

// Each of the three other brokers ends a third fuller. The evacuation must end, without a complaint, if that leaves the
// floor and the size of one partition. A repair must keep the floor in any case.
func TestEvacuationOnDisksThatCompress(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ratio, fill, drain := 1+9*rng.Float64(), 0.05+0.7*rng.Float64(), seed%2 == 0
		fits := fill*4/3+ratio*fill/27 < 0.79

		c := newCompressing(ratio, fill)
		c.Brokers[3].Draining = drain
		if !drain {
			lose(&c.Brokers[3])
		}
		c.finish(nil)

		l := DefaultLimits()
		l.Tolerance, l.Gradual = 100, 0
		for range 40 {
			plan := Next(c.Cluster, l)
			if fits && len(plan.Unplaced)+len(plan.Crowded) > 0 {
				t.Fatalf("seed %d: %d unplaced, and crowded %v:\n%s", seed, len(plan.Unplaced), plan.Crowded, tell(plan))
			}
			if len(plan.AwaitingSpace) > 0 && len(copied(plan)) == 0 {
				t.Fatalf("seed %d: moves wait for no copy:\n%s", seed, tell(plan))
			}
			c.finish(plan.Moves)
		}

		if fits && slices.ContainsFunc(c.Partitions, func(p Partition) bool { return slices.Contains(p.Replicas, 4) }) {
			t.Errorf("seed %d: replicas stay on broker 4 at a ratio of %.1f, with disks that were %.0f %% full", seed, ratio, 100*fill)
		}
		floor := l.MinFree
		if drain {
			floor *= lowerFloor
		}
		for _, b := range c.Brokers[:3] {
			if float64(b.Disk.Free) < floor*compressingDisk {
				t.Errorf("seed %d: broker %d ends with %+v", seed, b.ID, b.Disk)
			}
		}
	}
}
