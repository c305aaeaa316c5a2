package placement

import (
	"cmp"
	"slices"
)

// idleRate is the bytes per second below which traffic is no reason for a copy, or for choosing a busy partition.
const idleRate = 1 << 20

// A price orders the moves that all serve a purpose (L9). Each kind of move has its own type. In all of them an earlier
// field counts before a later one, and less is better.

// compareAmounts ignores the errors of floating point.
func compareAmounts(a, b float64) int {
	switch d := a - b; {
	case d < -least:
		return -1
	case d > least:
		return 1
	}
	return 0
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// byPrice returns the partitions, the cheapest first. Equal ones keep their order.
func byPrice[P any](parts []*part, priceOf func(*part) P, compare func(a, b P) int) []*part {
	prices := make([]P, len(parts))
	order := make([]int, len(parts))
	for at, p := range parts {
		prices[at] = priceOf(p)
		order[at] = at
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(compare(prices[a], prices[b]), cmp.Compare(a, b)) })

	sorted := make([]*part, len(parts))
	for at := range sorted {
		sorted[at] = parts[order[at]]
	}
	return sorted
}

// leaderPrice is the price of a change of a partition's leader.
type leaderPrice struct {
	topicHarm    int     // by which the leaders of its topic become less even
	coordinators int     // 1 if a coordinator moves although its topic gains nothing
	topicSurplus int32   // leaders of the topic that the new leader has more than the old one
	lastingRate  float64 // that the new leader gets; set only in a chain for traffic
	disturbance  float64 // the traffic that is interrupted
	bytes        int64
}

func (a leaderPrice) compare(b leaderPrice) int {
	return cmp.Or(
		cmp.Compare(a.topicHarm, b.topicHarm),
		cmp.Compare(a.coordinators, b.coordinators),
		cmp.Compare(a.topicSurplus, b.topicSurplus),
		compareAmounts(a.lastingRate, b.lastingRate),
		compareAmounts(a.disturbance, b.disturbance),
		cmp.Compare(a.bytes, b.bytes),
	)
}

func (w *work) leaderPrice(p *part, from, to *node) leaderPrice {
	t := p.topic
	harm := t.leaderHarm(from, -1) + t.leaderHarm(to, 1)
	return leaderPrice{
		topicHarm:    max(harm, 0),
		coordinators: oneIf(t.coordinates && harm >= 0),
		topicSurplus: t.on(to).leaders - t.on(from).leaders,
		disturbance:  w.disturbance(Rate, from, to, p.In+p.Out),
		bytes:        p.Bytes,
	}
}

// disturbance is the traffic that a move interrupts. It is negative if the move relieves a busy broker.
func (w *work) disturbance(m Measure, from, to *node, rate float64) float64 {
	relieves := from.load[m] > idleRate && from.load[m]-to.load[m] > 1.5*rate
	if relieves && w.limits.SmallRate > 0 {
		return -rate
	}
	return rate
}

// copyPrice is the price of an exchange that evens out a measure.
type copyPrice struct {
	harms        int     // of two: a topic's replicas become less even, and a broker writes too much
	keepsLeaders int     // 1 unless it spreads a topic's leaders, for which there may be no replicas later
	bytesLoss    float64 // the negative gain, if the measure is Bytes
	unhelped     int     // of the four bounds that it could bring the two brokers closer to; helping both saves a move
	turn         int     // 0 and 1 for a still and a moving partition of a hot topic, and otherwise 2
	topicSurplus float64 // the negative lean of replicaSpread
	disturbance  float64 // the traffic that is interrupted
	countLoss    float64 // the negative gain, if the measure is a count
	bytes        int64
}

func (a *copyPrice) compare(b *copyPrice) int {
	return cmp.Or(
		cmp.Compare(a.harms, b.harms),
		cmp.Compare(a.keepsLeaders, b.keepsLeaders),
		compareAmounts(a.bytesLoss, b.bytesLoss),
		cmp.Compare(a.unhelped, b.unhelped),
		cmp.Compare(a.turn, b.turn),
		compareAmounts(a.topicSurplus, b.topicSurplus),
		compareAmounts(a.disturbance, b.disturbance),
		compareAmounts(a.countLoss, b.countLoss),
		cmp.Compare(a.bytes, b.bytes),
	)
}

// copyPrice prices an exchange that evens out m, and moves the load v.
func (w *work) copyPrice(x *exchange, v load, m Measure) copyPrice {
	harm, lean := x.replicaSpread()
	price := copyPrice{
		harms:        oneIf(harm > 0) + oneIf(w.overloads(x, v, lastingWritten)),
		keepsLeaders: oneIf(x.leaderHarm() >= 0),
		topicSurplus: -lean,
		disturbance:  w.disturbance(Written, x.from, x.to, x.p.In),
		bytes:        x.bytes(),
	}
	if x.q != nil {
		price.disturbance += x.q.In
	}

	gain := w.gain(x.from, x.to, v)
	if m == Bytes {
		price.bytesLoss = -gain
		return price
	}

	if w.excess(Bytes, x.from.load[Bytes]) == 0 && w.excess(Bytes, x.to.load[Bytes]) == 0 {
		gain -= w.gainOf(Bytes, x.from, x.to, v) // A larger copy buys nothing.
	}
	price.countLoss = -gain
	price.unhelped = oneIf(x.from.load[m] <= w.hi[m]) + oneIf(x.from.load[m] <= w.mean[m]) +
		oneIf(x.to.load[m] >= w.lo[m]) + oneIf(x.to.load[m] >= w.mean[m])

	// The totals end at their tolerance, so the topics that come last stay the least even.
	price.turn = 2
	if m == Replicas && x.sharesWrites() {
		price.turn = oneIf(!x.p.still())
	}
	return price
}

// tradePrice is the price of an exchange for a topic or for traffic.
type tradePrice struct {
	bytesPerBenefit float64
	topicSurplus    float64 // the negative lean of replicaSpread
	written         float64 // by the destination, in lasting bytes per second
	replicas        float64 // of the destination
}

func (a *tradePrice) compare(b *tradePrice) int {
	return cmp.Or(
		compareAmounts(a.bytesPerBenefit, b.bytesPerBenefit),
		compareAmounts(a.topicSurplus, b.topicSurplus),
		compareAmounts(a.written, b.written),
		compareAmounts(a.replicas, b.replicas),
	)
}

// tradePrice prices an exchange with a positive benefit.
func (x *exchange) tradePrice(benefit float64) tradePrice {
	harm, lean := x.replicaSpread()
	bytes := x.bytes() + moveBytes
	if harm > 0 {
		bytes *= 2
	}
	return tradePrice{
		bytesPerBenefit: float64(bytes) / benefit,
		topicSurplus:    -lean,
		written:         x.to.load[lastingWritten],
		replicas:        x.to.load[Replicas],
	}
}

// sharesWrites reports whether the move of one replica brings both brokers closer to their share of a hot topic.
func (x *exchange) sharesWrites() bool {
	t := x.p.topic
	if !t.hot || x.q != nil {
		return false
	}

	source, destination := float64(t.on(x.from).replicas), float64(t.on(x.to).replicas)
	return source > t.replicas.share && destination < t.replicas.share && source-destination > 1
}

// overloads reports whether an exchange takes a broker over the tolerance of a traffic measure, or further over it.
func (w *work) overloads(x *exchange, v load, m Measure) bool {
	over := (v[m] > 0 && x.to.load[m]+v[m] > w.hi[m]) || (v[m] < 0 && x.from.load[m]-v[m] > w.hi[m])
	return over && w.limits.SmallRate > 0
}

// replicaSpread returns the harm to the replicas of the exchange's topics. lean is how much more of them their sources
// have than their destinations will, relative to an even share.
func (x *exchange) replicaSpread() (harm int, lean float64) {
	if x.q != nil && x.q.topic == x.p.topic {
		return 0, 0
	}

	add := func(t *topic, from, to *node) {
		source, destination := t.on(from).replicas, t.on(to).replicas
		harm += t.replicas.harm(source, -1) + t.replicas.harm(destination, 1)
		lean += float64(source-destination-1) / max(t.replicas.share, 1)
	}
	add(x.p.topic, x.from, x.to)
	if x.q != nil {
		add(x.q.topic, x.to, x.from)
	}
	return harm, lean
}

// leaderHarm is the harm to the leaders of the exchange's topics. A gain of one topic does not hide a loss of the other.
func (x *exchange) leaderHarm() int {
	leads := x.p.Replicas[0] == x.from.ID
	returns := x.q != nil && x.q.Replicas[0] == x.to.ID
	if leads && returns && x.q.topic == x.p.topic {
		return 0
	}

	forth, back := 0, 0
	if leads {
		forth = x.p.topic.leaderHarm(x.from, -1) + x.p.topic.leaderHarm(x.to, 1)
	}
	if returns {
		back = x.q.topic.leaderHarm(x.to, -1) + x.q.topic.leaderHarm(x.from, 1)
	}
	if forth > 0 || back > 0 {
		return max(forth, back)
	}
	return forth + back
}
