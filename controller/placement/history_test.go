package placement

import (
	"fmt"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

const mib = 1 << 20

// history is a cluster that an operator changes, and whose plans are carried out at once.
type history struct {
	Cluster
	t      tb
	d      dice
	limits Limits
	racks  int
	topics int

	copied int64 // bytes
	moves  []Move
}

func newHistory(t tb, d dice, brokers, racks int) *history {
	h := &history{t: t, d: d, limits: DefaultLimits(), racks: racks}
	h.limits.Bytes = math.MaxInt64
	h.addBrokers(brokers)
	return h
}

func (h *history) addBrokers(n int) {
	for range n {
		b := Broker{ID: kafkaproto.NodeID(len(h.Brokers) + 1)}
		if h.racks > 0 {
			b.Rack = fmt.Sprint("r", len(h.Brokers)%h.racks)
		}
		h.Brokers = append(h.Brokers, b)
	}
}

func (h *history) takers() []Broker {
	return slices.DeleteFunc(slices.Clone(h.Brokers), func(b Broker) bool { return !acceptsReplicas(b) })
}

func (h *history) of(topic string) (all []*Partition) {
	for i := range h.Partitions {
		if h.Partitions[i].Topic == topic {
			all = append(all, &h.Partitions[i])
		}
	}
	return all
}

func (h *history) names() (all []string) {
	for _, p := range h.Partitions {
		if p.ID.Partition == 0 {
			all = append(all, p.Topic)
		}
	}
	return all
}

// grow adds partitions to a topic, or creates it, as the controller would.
func (h *history) grow(topic string, count, replication int, bytes int64, rate float64) {
	brokers := h.takers()
	use := loads(h.Cluster, acceptsReplicas)
	for i := range brokers {
		brokers[i].Replicas = int(use[Replicas][i])
		brokers[i].Bytes = int64(use[Bytes][i])
		brokers[i].Leaders = int(use[Leaders][i])
	}

	h.topics++
	id := kafkaproto.TopicID{byte(h.topics), byte(h.topics >> 8)}
	r := Request{Topic: topic, Count: count, Replication: replication}
	for _, p := range h.of(topic) {
		id = p.ID.Topic
		r.Have = append(r.Have, p.Replicas)
	}

	for n, replicas := range Place(brokers, r) {
		p := Partition{
			ID:    kafkaproto.PartitionID{Topic: id, Partition: int32(len(r.Have) + n)},
			Topic: topic, Replicas: replicas, Leader: replicas[0], Bytes: bytes,
		}
		p.sustain(rate, rate)
		h.Partitions = append(h.Partitions, p)
	}
}

func (p *Partition) sustain(in, out float64) {
	p.In, p.LastingIn = in, in
	p.Out, p.LastingOut = out, out
}

// skew draws a factor that is usually near 1, and now and then several times that.
func (h *history) skew(sigma float64) float64 { return math.Exp(sigma * h.d.NormFloat64()) }

// addTopic creates a topic whose size and rate differ widely from the others', and somewhat between its partitions.
func (h *history) addTopic(replication int, rate float64) {
	name := fmt.Sprintf("%c%d", 'a'+h.d.IntN(26), h.topics)
	count := []int{1, 3, 6, 12, 12, 50, 2 * len(h.Brokers)}[h.d.IntN(7)]
	h.grow(name, count, replication, 0, 0)

	bytes := 200 * mib * h.skew(1.5)
	rate *= h.skew(1)
	fanOut := float64(h.d.IntN(4))
	for _, p := range h.of(name) {
		weight := h.skew(0.4)
		p.Bytes = int64(bytes * weight)
		p.sustain(rate*weight, rate*weight*fanOut)
	}
}

// happen makes one change of the brokers or topics, and names it.
func (h *history) happen(replication int, rate float64) string {
	names := h.names()
	b := &h.Brokers[h.d.IntN(len(h.Brokers))]
	spare := acceptsReplicas(*b) && len(h.takers()) > 3

	switch k := h.d.IntN(6); {
	case k == 0 && len(h.Brokers) < 100:
		h.addBrokers(h.d.between(1, min(len(h.Brokers), 100-len(h.Brokers))))
		return "an addition"
	case k == 1 && acceptsReplicas(*b):
		b.Draining = true
		h.settle()
		b.Draining = spare && h.d.IntN(2) == 0
		return "a drain"
	case k == 2 && spare:
		b.Fenced, b.Away = true, h.limits.LostAfter
		return "a loss"
	case k == 3 && len(names) > 2:
		h.d.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		gone := names[:h.d.between(1, len(names)/2)]
		h.Partitions = slices.DeleteFunc(h.Partitions, func(p Partition) bool { return slices.Contains(gone, p.Topic) })
		return "a deletion"
	case k == 4:
		p := *h.of(names[h.d.IntN(len(names))])[0]
		h.grow(p.Topic, h.d.between(1, 12), len(p.Replicas), p.Bytes, p.In)
		return "a growth"
	}
	h.addTopic(replication, rate)
	return "a creation"
}

// settle carries out plans until one is empty, and returns that. No assignment may come again, and no move for a topic or
// for traffic may leave the totals further out of tolerance (L7).
func (h *history) settle() Plan {
	h.t.Helper()
	seen := make(map[string]bool)
	for {
		plan := Next(h.Cluster, h.limits)
		if len(plan.Moves) == 0 {
			return plan
		}

		h.carryOut(plan)

		key := h.assignment()
		if seen[key] || len(seen) > 10*len(h.Partitions) {
			h.t.Fatalf("the plans do not end:\n%s", tell(plan))
		}
		seen[key] = true
	}
}

func (h *history) carryOut(plan Plan) {
	h.t.Helper()
	h.moves = append(h.moves, plan.Moves...)
	for _, m := range plan.Moves {
		h.copied += m.Copy
	}

	if slices.ContainsFunc(plan.Moves, func(m Move) bool { return m.Cause != CauseTopic && m.Cause != CauseTraffic }) {
		carryOut(h.t, &h.Cluster, h.limits, plan)
		return
	}

	before := beyond(h.Cluster, h.limits)
	carryOut(h.t, &h.Cluster, h.limits, plan)
	for m, after := range beyond(h.Cluster, h.limits) {
		if after > before[m]*(1+1e-6) {
			h.t.Fatalf("%s were out of tolerance by %v, and are by %v after\n%s", Measure(m), before[m], after, tell(plan))
		}
	}
}

// assignment also lets the preferred leaders lead.
func (h *history) assignment() string {
	var key []byte
	for i := range h.Partitions {
		p := &h.Partitions[i]
		p.Leader = p.Replicas[0]
		for _, id := range p.Replicas {
			key = append(key, byte(id))
		}
	}
	return string(key)
}

// leaders counts a topic's leaders on each broker that takes replicas.
func (h *history) leaders(topic string) (counts []int) {
	led := leadersOf(h.Cluster, topic)
	for _, b := range h.takers() {
		counts = append(counts, led[b.ID])
	}
	return counts
}

// most is the number of a topic's partitions that one broker may lead.
func (h *history) most(topic string) int { return len(h.of(topic))/len(h.takers()) + 1 }

// spreadable reports whether a topic's replicas permit leaders within the limit. It finds a matching.
func (h *history) spreadable(topic string) bool {
	most := h.most(topic)
	led := make(map[kafkaproto.NodeID][]*Partition)

	var assign func(p *Partition, tried map[kafkaproto.NodeID]bool) bool
	assign = func(p *Partition, tried map[kafkaproto.NodeID]bool) bool {
		for _, id := range p.Replicas {
			if tried[id] {
				continue
			}
			tried[id] = true
			if len(led[id]) < most {
				led[id] = append(led[id], p)
				return true
			}
			for at, other := range led[id] {
				if assign(other, tried) {
					led[id][at] = p
					return true
				}
			}
		}
		return false
	}
	return !slices.ContainsFunc(h.of(topic), func(p *Partition) bool { return !assign(p, map[kafkaproto.NodeID]bool{}) })
}

// drawHistory starts a cluster of 3 to 100 brokers, mostly a small one.
func drawHistory(t tb, d dice, racks, replication int, rate float64) *history {
	brokers := []int{3, 3, 4, 5, 6, 9, 12, 20, d.between(3, 100)}[d.IntN(9)]
	h := newHistory(t, d, brokers, racks)
	for range d.between(2, 12) {
		h.addTopic(replication, rate)
	}
	return h
}

func meanOf(values []float64) (mean float64) {
	for _, v := range values {
		mean += v / float64(len(values))
	}
	return mean
}

// fixedCluster has topics of 12 partitions and three replicas, which the controller has placed.
func fixedCluster(t tb, brokers int, topics ...string) *history {
	h := newHistory(t, dice{}, brokers, 0)
	for _, name := range topics {
		h.grow(name, 12, 3, 0, 0)
	}
	return h
}

func (h *history) sustain(topic string, in, out float64) {
	for _, p := range h.of(topic) {
		p.sustain(in, out)
	}
}

// copies counts the moves that gave a partition another broker.
func (h *history) copies() (n int) {
	for _, m := range h.moves {
		if !sameSet(m.From, m.To) {
			n++
		}
	}
	return n
}

func holds(plan Plan, why Why) bool {
	return slices.ContainsFunc(plan.Held, func(h Held) bool { return h.Why == why })
}
