package placement

import (
	"cmp"
	"math"
	"slices"
)

// smallTopic is the most partitions that are counted on demand. A table for each of 100,000 such topics would cost more.
const smallTopic = 4

// topic is how a topic is spread while a plan is made.
type topic struct {
	index       int // in work.topics
	parts       []*part
	coordinates bool
	table       []holding  // by node.index; nil for a small topic
	successors  successors // nil until a move needs it

	// These are set by shareTopics.
	replicas, leaders band
	rank              int  // of the brokers that share the leaders
	hot               bool // its partitions are written faster than the mean
}

// holding is what one broker has of a topic.
type holding struct{ replicas, leaders int32 }

// band holds the counts that are at most one away from an even share.
type band struct {
	share  float64
	lo, hi int32
}

func bandOf(total, brokers int) band {
	share := float64(total) / float64(max(brokers, 1))
	return band{share: share, lo: int32(math.Ceil(share)) - 1, hi: int32(share) + 1}
}

// harm is the rise of the squared distance from the band when a count changes. Squares make the brokers share even a
// topic that cannot reach its band.
func (b band) harm(count, change int32) int {
	before := int(max(count-b.hi, b.lo-count, 0))
	after := int(max(count+change-b.hi, b.lo-count-change, 0))
	return after*after - before*before
}

// groupTopics builds the topics, and the brokers' lists by topic.
func (w *work) groupTopics() {
	for rest := w.parts; len(rest) > 0; {
		size := 1
		for size < len(rest) && rest[size].Topic == rest[0].Topic {
			size++
		}

		t := &topic{index: len(w.topics), parts: rest[:size], coordinates: rest[0].coordinates()}
		if size > smallTopic {
			t.table = make([]holding, len(w.nodes))
		}
		for _, p := range t.parts {
			p.topic = t
			w.countInTopic(p, 1)
		}
		w.topics = append(w.topics, t)
		rest = rest[size:]
	}

	for _, n := range w.nodes {
		for _, p := range n.on {
			if p.Replicas[0] == n.ID {
				n.led = append(n.led, p)
			} else {
				n.followed = append(n.followed, p)
			}
		}
	}
}

func (w *work) countInTopic(p *part, change int32) {
	if p.topic.table == nil {
		return
	}

	for at, id := range p.Replicas {
		n := w.byID[id]
		if n == nil {
			continue
		}
		p.topic.table[n.index].replicas += change
		if at == 0 {
			p.topic.table[n.index].leaders += change
		}
	}
}

// on counts the topic on a broker.
func (t *topic) on(n *node) (h holding) {
	if t.table != nil {
		return t.table[n.index]
	}

	for _, p := range t.parts {
		if slices.Contains(p.Replicas, n.ID) {
			h.replicas++
		}
		if p.Replicas[0] == n.ID {
			h.leaders++
		}
	}
	return h
}

// within returns the topic's part of a list that is in the order of work.parts.
func (t *topic) within(parts []*part) []*part {
	byTopic := func(p *part, index int) int { return cmp.Compare(p.topic.index, index) }
	first, _ := slices.BinarySearchFunc(parts, t.index, byTopic)
	end, _ := slices.BinarySearchFunc(parts, t.index+1, byTopic)
	return parts[first:end]
}

// shareTopics sets the bands. Only the brokers in the best of its LeaderRacks share the leaders of a pinned topic.
func (w *work) shareTopics() {
	for _, t := range w.topics {
		leading := w.takers
		if t.parts[0].pinned() {
			t.rank, leading = w.bestRank(t.parts[0])
		}

		replicas, leaders := 0, 0
		for _, p := range t.parts {
			for at, id := range p.Replicas {
				n := w.byID[id]
				if n == nil || !n.takes {
					continue
				}
				replicas++
				if at == 0 && t.sharedBy(n) {
					leaders++
				}
			}
		}
		t.replicas = bandOf(replicas, w.takers)
		t.leaders = bandOf(leaders, leading)
		t.hot = w.hot(t)
	}
}

// hot reports whether a topic's writes matter, and are above the mean for its number of partitions.
func (w *work) hot(t *topic) bool {
	var sum load
	for _, p := range t.parts {
		sum[Written] += p.In
		sum[lastingWritten] += p.LastingIn
	}

	above := func(m Measure) bool {
		return sum[m] >= idleRate && sum[m]/float64(len(t.parts)) > (1+trafficMargin)*w.mean[m]/w.mean[Replicas]
	}
	return w.limits.SmallRate > 0 && (above(Written) || above(lastingWritten))
}

// bestRank returns the best rank among the brokers that take replicas, and how many have it.
func (w *work) bestRank(p *part) (best, brokers int) {
	best = math.MaxInt
	for _, n := range w.nodes {
		switch rank := RackRank(p.LeaderRacks, n.Rack); {
		case !n.takes:
		case rank < best:
			best = rank
			brokers = 1
		case rank == best:
			brokers++
		}
	}
	return best, brokers
}

// sharedBy reports whether a broker should have a share of the topic's leaders.
func (t *topic) sharedBy(n *node) bool {
	return n.takes && (!t.parts[0].pinned() || RackRank(t.parts[0].LeaderRacks, n.Rack) == t.rank)
}

// leaderHarm is the harm to the topic if a broker's leaders change.
func (t *topic) leaderHarm(n *node, change int32) int {
	if len(t.parts) == 1 || !t.sharedBy(n) {
		return 0
	}
	return t.leaders.harm(t.on(n).leaders, change)
}

// compareLeaders orders two brokers as the next leader of p, the better first.
func (w *work) compareLeaders(p *part, a, b *node) int {
	unfit := func(n *node) int { return oneIf(!w.takesLeaders(n)) }
	return cmp.Or(
		cmp.Compare(unfit(a), unfit(b)),
		cmp.Compare(p.topic.on(a).leaders, p.topic.on(b).leaders),
		cmp.Compare(a.leaders(p.pinned()), b.leaders(p.pinned())),
	)
}

// leaders is the broker's total of one kind of preferred leaders (L6).
func (n *node) leaders(pinned bool) float64 {
	if pinned {
		return float64(n.pinned)
	}
	return n.load[Leaders]
}
