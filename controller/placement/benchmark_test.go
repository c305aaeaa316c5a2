package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// largeCluster has 100,000 partitions of three replicas, evenly placed in topics of 1 to 1,000 partitions.
func largeCluster(b *testing.B, brokers int) *history {
	h := newHistory(b, dice{rand.New(rand.NewPCG(1, 0))}, brokers, 0)
	for len(h.Partitions) < 100_000 {
		h.topics++
		id := kafkaproto.TopicID{byte(h.topics), byte(h.topics >> 8)}
		for n := range min([]int{1, 1, 3, 6, 12, 12, 50, 100, 1000}[h.d.IntN(9)], 100_000-len(h.Partitions)) {
			first := len(h.Partitions) % brokers
			p := Partition{
				ID: kafkaproto.PartitionID{Topic: id, Partition: int32(n)}, Topic: fmt.Sprint("t", h.topics),
				Replicas: ids{h.Brokers[first].ID}, Leader: h.Brokers[first].ID, Bytes: int64(100 * mib * h.skew(0.5)),
			}
			for len(p.Replicas) < 3 {
				if other := h.Brokers[h.d.IntN(brokers)].ID; !slices.Contains(p.Replicas, other) {
					p.Replicas = append(p.Replicas, other)
				}
			}
			p.sustain(10_000*h.skew(0.5), 20_000*h.skew(0.5))
			h.Partitions = append(h.Partitions, p)
		}
	}
	return h
}

// BenchmarkNext times one plan for 100,000 partitions.
func BenchmarkNext(b *testing.B) {
	states := []struct {
		name   string
		change func(h *history)
	}{
		{"even", func(*history) {}},
		{"added", func(h *history) { h.addBrokers(3) }},
		{"added-to-saturated", func(h *history) {
			for i := range h.Brokers {
				h.Brokers[i].Saturated = time.Minute
			}
			h.addBrokers(3)
		}},
		{"leader-racks", func(h *history) {
			for i := range h.Brokers {
				h.Brokers[i].Rack = fmt.Sprint("r", i%3)
			}

			size := len(h.Brokers) / 3
			for i, p := range h.Partitions {
				for rack, member := range []int{i % size, h.d.IntN(size), h.d.IntN(size)} {
					p.Replicas[rack] = h.Brokers[3*member+rack].ID
				}
				h.Partitions[i].LeaderRacks = []string{"r0"}
			}
			h.Brokers = h.Brokers[:3*size]
			h.assignment()
		}},
		{"drained", func(h *history) { h.Brokers[0].Draining = true }},
		{"undrained", func(h *history) {
			for i, p := range h.Partitions {
				if p.Replicas[0] == 1 {
					h.Partitions[i].Replicas = ledBy(p.Replicas, p.Replicas[1])
				}
			}
		}},
		{"uneven-racks", func(h *history) { // The first rack has half of the brokers.
			n := len(h.Brokers)
			bounds := []int{0, n / 2, n * 5 / 6, n}
			for rack := range 3 {
				members := h.Brokers[bounds[rack]:bounds[rack+1]]
				for i := range members {
					members[i].Rack = fmt.Sprint("r", rack)
				}
				for i, p := range h.Partitions {
					p.Replicas[(rack+i)%3] = members[i/3%len(members)].ID
				}
			}
		}},
		{"uneven-topics", func(h *history) {
			for i, p := range h.Partitions {
				h.Partitions[i].Replicas = ledBy(p.Replicas, p.Replicas[h.d.IntN(3)])
			}
		}},
		{"uneven-reads", func(h *history) {
			for i, p := range h.Partitions {
				if p.Replicas[0] <= 2 {
					h.Partitions[i].sustain(p.In, 5*p.Out)
				}
			}
		}},
		{"uneven-writes", func(h *history) {
			for i, p := range h.Partitions {
				if slices.Contains(p.Replicas, 1) {
					h.Partitions[i].sustain(5*p.In, p.Out)
				}
			}
		}},
	}

	for _, brokers := range []int{6, 100} {
		for _, state := range states {
			b.Run(fmt.Sprintf("%d-brokers/%s", brokers, state.name), func(b *testing.B) {
				h := largeCluster(b, brokers)
				state.change(h)

				moves := 0
				for b.Loop() {
					moves = len(Next(h.Cluster, h.limits).Moves)
				}
				b.ReportMetric(float64(moves), "moves")
			})
		}
	}
}

// BenchmarkBytesMoved compares the copies of whole plans with the least that any planner needs to reach the tolerance.
func BenchmarkBytesMoved(b *testing.B) {
	changes := []struct {
		name string
		// apply changes a balanced cluster, and returns the least bytes to copy.
		apply func(h *history) float64
	}{
		{"doubled", func(h *history) float64 {
			h.addBrokers(len(h.Brokers))
			return h.lacking()
		}},
		{"one-added", func(h *history) float64 {
			h.addBrokers(1)
			return h.lacking()
		}},
		{"drained", func(h *history) float64 {
			stored := loads(h.Cluster, acceptsReplicas)[Bytes][0]
			h.Brokers[0].Draining = true
			return stored
		}},
	}

	for _, change := range changes {
		b.Run(change.name, func(b *testing.B) {
			var copied, needed float64
			for b.Loop() {
				copied, needed = 0, 0
				for seed := range uint64(10) {
					h := newHistory(b, dice{rand.New(rand.NewPCG(seed, 0))}, 4+int(seed), 0)
					for range 20 {
						h.addTopic(3, mib)
					}
					h.settle()

					h.copied = 0
					needed += change.apply(h)
					h.settle()
					copied += float64(h.copied)
				}
			}
			b.ReportMetric(copied/needed, "copied/least")
		})
	}
}

// lacking is the bytes that the brokers need to reach the lower end of the tolerance.
func (h *history) lacking() (sum float64) {
	stored := loads(h.Cluster, acceptsReplicas)[Bytes]
	mean := meanOf(stored)
	for _, bytes := range stored {
		sum += max(mean-max(mean*h.limits.Tolerance, float64(h.limits.SmallBytes))-bytes, 0)
	}
	return sum
}
