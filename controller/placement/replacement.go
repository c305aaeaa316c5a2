package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// candidate is a broker that could take one place among a partition's replicas. An earlier field counts before a later
// one, and less is better.
type candidate struct {
	sameRack int // other replicas in its rack
	fit      fit
	pressure int   // of its disk afterwards
	reach    []int // of the partition afterwards
	ofTopic  int32 // its replicas of the partition's topic
	loss     float64

	n *node
}

func (a *candidate) compare(b *candidate) int {
	return cmp.Or(
		cmp.Compare(a.sameRack, b.sameRack),
		cmp.Compare(a.fit, b.fit),
		cmp.Compare(a.pressure, b.pressure),
		slices.Compare(a.reach, b.reach),
		cmp.Compare(a.ofTopic, b.ofTopic),
		compareAmounts(a.loss, b.loss),
	)
}

// replacement returns the best of the eligible brokers for one place among replicas, or nil.
func (w *work) replacement(p *part, replicas []kafkaproto.NodeID, at int, eligible func(*node) bool) *node {
	return w.bestCandidate(p, replicas, at, func(n *node) fit { return fitsIf(eligible(n)) }).n
}

func fitsIf(eligible bool) fit {
	if eligible {
		return fitsAboveFloor
	}
	return fitsNot
}

// bestCandidate returns the zero candidate if the replica fits nowhere.
func (w *work) bestCandidate(p *part, replicas []kafkaproto.NodeID, at int, fitOf func(*node) fit) (best candidate) {
	racks := make([]string, 0, 4)
	for other, id := range replicas {
		if n := w.byID[id]; n != nil && other != at {
			racks = append(racks, n.rackOf)
		}
	}

	var empty node
	next, v := slices.Clone(replicas), p.load(at == 0)
	for _, n := range w.nodes {
		if !n.takes || slices.Contains(replicas, n.ID) {
			continue
		}

		c := candidate{n: n}
		for _, rack := range racks {
			c.sameRack += oneIf(rack == n.rackOf)
		}
		if best.n != nil && c.sameRack > best.sameRack {
			continue
		}
		if c.fit = fitOf(n); c.fit == fitsNot {
			continue
		}

		next[at] = n.ID
		c.pressure = w.disks.pressure(Disk{Total: n.Disk.Total, Free: n.Disk.Free - p.Bytes})
		c.reach = w.reach(p, next)
		c.ofTopic = p.topic.on(n).replicas
		c.loss = -w.gain(&empty, n, v)
		if best.n == nil || c.compare(&best) < 0 {
			best = c
		}
	}
	return best
}
