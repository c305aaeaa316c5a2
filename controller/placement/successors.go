package placement

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// successors counts a topic's partitions by their first two replicas. The second one takes over when the first stops (L12).
type successors map[[2]kafkaproto.NodeID]int

func (s successors) count(replicas []kafkaproto.NodeID, change int) {
	if s != nil && len(replicas) > 1 {
		s[[2]kafkaproto.NodeID(replicas)] += change
	}
}

func (s successors) of(leader, second kafkaproto.NodeID) int {
	return s[[2]kafkaproto.NodeID{leader, second}]
}

// best returns the position of the follower that succeeds the leader least often, of the second replica and those that
// may take its place. The partition itself must not be counted.
func (s successors) best(replicas []kafkaproto.NodeID, equal func(a, b kafkaproto.NodeID) bool) int {
	best := 1
	for at := 2; at < len(replicas); at++ {
		if s.of(replicas[0], replicas[at]) < s.of(replicas[0], replicas[best]) && equal(replicas[1], replicas[at]) {
			best = at
		}
	}
	return best
}

// withBestSuccessor returns new replicas for p, with the follower in second place that evens out its topic.
func (w *work) withBestSuccessor(p *part, replicas []kafkaproto.NodeID) []kafkaproto.NodeID {
	t := p.topic
	if len(replicas) < 3 || len(t.parts) == 1 || w.limits.Gradual <= 0 {
		return replicas
	}

	if t.successors == nil {
		t.successors = make(successors)
		for _, other := range t.parts {
			t.successors.count(other.Replicas, 1)
		}
	}

	t.successors.count(p.Replicas, -1)
	at := t.successors.best(replicas, func(second, other kafkaproto.NodeID) bool {
		return w.leaving(other) == 0 && !w.byID[other].Fenced && w.rank(p, second) == w.rank(p, other)
	})
	t.successors.count(p.Replicas, 1)
	if at == 1 {
		return replicas
	}

	to := slices.Clone(replicas)
	to[1], to[at] = to[at], to[1]
	return to
}

// spreadSuccessors reorders the followers of the partitions whose order nobody has chosen. It changes no leader and
// copies nothing. Each change lowers the sum of the squared counts, so it ends.
func (w *work) spreadSuccessors() []Held {
	for _, p := range w.parts {
		if !p.AsPlaced || !p.still() || p.Leader != p.Replicas[0] {
			continue
		}

		to := w.withBestSuccessor(p, p.Replicas)
		if slices.Equal(to, p.Replicas) {
			continue
		}
		if !w.fitsReorders(1) {
			break
		}
		w.put(p, to, Move{Cause: CauseSuccessor, Broker: p.Replicas[1]})
	}
	return nil
}
