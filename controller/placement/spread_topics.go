package placement

import (
	"cmp"
	"slices"
)

// proceeds reports whether the plan has room for more changes of leaders that only serve topics or traffic.
func (w *work) proceeds() bool {
	return !w.limited && w.limits.Gradual > 0 && w.gradual < max(w.limits.Gradual, len(w.parts)/1000)
}

// deadEnds holds the brokers from which a search could not return to an origin, so that no other topic repeats it.
type deadEnds map[deadEndKey][]bool

type deadEndKey struct {
	origin       *node
	away, pinned bool
}

// spreadTopics changes leaders until each broker's count of each topic is within the band, as far as the replicas allow.
func (w *work) spreadTopics() {
	dead := make(deadEnds)
	for _, t := range w.topics {
		for w.proceeds() {
			if !slices.ContainsFunc(w.outliers(t), func(n *node) bool { return w.spreadOnce(t, n, dead) }) {
				break
			}
		}
	}
}

// outliers lists the brokers outside the topic's band of leaders, the farthest from its share first.
func (w *work) outliers(t *topic) (all []*node) {
	consider := func(n *node) {
		if n == nil || !t.sharedBy(n) {
			return
		}
		if count := t.on(n).leaders; (count > t.leaders.hi || count < t.leaders.lo) && !slices.Contains(all, n) {
			all = append(all, n)
		}
	}

	if len(t.parts) >= len(w.nodes) || t.leaders.lo > 0 {
		for _, n := range w.nodes {
			consider(n)
		}
	} else {
		for _, p := range t.parts {
			consider(w.byID[p.Replicas[0]])
		}
	}

	distance := func(n *node) float64 {
		over := float64(t.on(n).leaders) - t.leaders.share
		return max(over, -over)
	}
	slices.SortStableFunc(all, func(a, b *node) int { return cmp.Compare(distance(b), distance(a)) })
	return all
}

// spreadOnce takes one leader of a topic from an outlier, or gives it one. If the totals do not permit that, leaders of
// other topics go the opposite way.
func (w *work) spreadOnce(t *topic, n *node, dead deadEnds) bool {
	count := t.on(n).leaders
	s := search{w: w, origin: n, away: count > t.leaders.hi, own: t, pinned: t.parts[0].pinned(), goal: topicGoal{}}
	key := deadEndKey{origin: n, away: s.away, pinned: s.pinned}
	if dead[key] == nil {
		dead[key] = make([]bool, len(w.nodes))
	}

	s.skip = dead[key]

	end := s.run(&stop{n: n, bound: t, credit: -t.leaderHarm(n, -s.change())}, direct, detours)
	if end == nil {
		for index, at := range s.free {
			s.skip[index] = s.skip[index] || at != nil
		}
		return false
	}

	uneven := func() float64 { return w.excess(Leaders, n.load[Leaders]) + w.excess(Leaders, end.n.load[Leaders]) }
	before := uneven()
	changed := s.carry(end, t.move(n))
	if uneven() >= before { // The totals would have needed the other changes anyway.
		w.gradual += changed
	}
	return true
}

// topicGoal ends a chain where both its topic and the totals can bear it.
type topicGoal struct{ plainChanges }

func (topicGoal) ends(s *search, at *stop) bool { return at.bound == nil && s.keepsTotals(at.n) }

func (topicGoal) compareEnds(s *search, a, b *stop) int {
	return cmp.Or(a.price.compare(b.price), s.compareRoom(a, b))
}

func (topicGoal) rests(s *search, at *stop) bool { return !s.pinned && s.bears(at.n, s.change()) }

func (t *topic) move(n *node) Move {
	return Move{
		Cause: CauseTopic, Spreads: t.parts[0].Topic, Broker: n.ID,
		Measure: Leaders, Value: float64(t.on(n).leaders), Mean: t.leaders.share,
	}
}

// busy reports whether the topic's lasting traffic justifies a copy.
func (w *work) busy(t *topic) bool {
	rate := 0.0
	for _, p := range t.parts {
		rate += p.LastingIn + p.LastingOut
	}
	return w.limits.SmallRate > 0 && rate >= idleRate
}

// copyForTopics moves leading replicas off the brokers that have too many of a busy topic, where no change of leader
// helps. It reports the most uneven topic that remains.
func (w *work) copyForTopics() []Held {
	var worst Held
	uneven := 0
	for _, t := range w.topics {
		h, ok := w.copyForTopic(t)
		if !ok {
			continue
		}
		uneven++
		if uneven == 1 || h.Value-h.Mean > worst.Value-worst.Mean {
			worst = h
		}
	}

	if uneven == 0 {
		return nil
	}
	worst.Partitions = uneven - 1
	return []Held{worst}
}

func (w *work) copyForTopic(t *topic) (h Held, uneven bool) {
	gain := func(x *exchange, _ load) float64 { return float64(-x.leaderHarm()) }
	for _, n := range w.outliers(t) {
		for t.on(n).leaders > t.leaders.hi && !w.limited {
			var refused Refused
			if w.busy(t) {
				smallest := byPrice(t.within(n.led), func(p *part) int64 { return p.Bytes }, cmp.Compare[int64])
				if w.trade(n, firstStill(nil, smallest), gain, t.move(n), &refused) {
					continue
				}
			}

			if !uneven {
				m := t.move(n)
				h = Held{Why: WhyTopic, Broker: n.ID, Topic: m.Spreads, Measure: Leaders, Value: m.Value, Mean: m.Mean, Refused: refused}
				uneven = true
			}
			break
		}
	}
	return h, uneven
}
