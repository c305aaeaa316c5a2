package placement

import (
	"cmp"
	"slices"
)

// idleRate is the bytes per second below which traffic is no reason for a copy, or for choosing a busy partition.
const idleRate = 1 << 20

// price orders the moves that all serve a purpose. An earlier element counts before a later one, and less is better.
type price [8]float64

func (a *price) compare(b *price) int {
	for at := range a {
		switch d := a[at] - b[at]; {
		case d < -least:
			return -1
		case d > least:
			return 1
		}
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
func byPrice(parts []*part, priceOf func(*part) price) []*part {
	prices := make([]price, len(parts))
	order := make([]int, len(parts))
	for at, p := range parts {
		prices[at] = priceOf(p)
		order[at] = at
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(prices[a].compare(&prices[b]), cmp.Compare(a, b)) })

	sorted := make([]*part, len(parts))
	for at := range sorted {
		sorted[at] = parts[order[at]]
	}
	return sorted
}

// leaderPrice is the price of a change of p's leader.
func (w *work) leaderPrice(p *part, from, to *node) price {
	t := p.topic
	harm := t.leaderHarm(from, -1) + t.leaderHarm(to, 1)
	return price{
		float64(max(harm, 0)),
		float64(oneIf(t.coordinates && harm >= 0)),
		float64(t.on(to).leaders - t.on(from).leaders),
		w.disturbance(Rate, from, to, p.In+p.Out),
		float64(p.Bytes),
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

// copyPrice is the price of an exchange that evens out a measure, and moves the load v.
func (w *work) copyPrice(x *exchange, v load, m Measure) price {
	harm, lean := x.replicaSpread()
	harms := oneIf(harm > 0) + oneIf(w.overloads(x, v, lastingWritten))
	// A topic whose leaders a copy does not spread now may have no replicas for that later.
	spreads := -float64(oneIf(x.leaderHarm() < 0))

	disturbance := w.disturbance(Written, x.from, x.to, x.p.In)
	if x.q != nil {
		disturbance += x.q.In
	}

	gain := w.gain(x.from, x.to, v)
	if m == Bytes {
		return price{float64(harms), spreads, -gain, -lean, disturbance, float64(x.bytes())}
	}

	if w.excess(Bytes, x.from.load[Bytes]) == 0 && w.excess(Bytes, x.to.load[Bytes]) == 0 {
		gain -= w.gainOf(Bytes, x.from, x.to, v) // A larger copy buys nothing.
	}
	// A move that helps both of its brokers saves another.
	helped := oneIf(x.from.load[m] > w.hi[m]) + oneIf(x.from.load[m] > w.mean[m]) +
		oneIf(x.to.load[m] < w.lo[m]) + oneIf(x.to.load[m] < w.mean[m])
	// The totals end at their tolerance, so the topics that come last stay the least even.
	turn := 2
	if m == Replicas && x.sharesWrites() {
		turn = oneIf(!x.p.still())
	}
	return price{float64(harms), spreads, float64(-helped), float64(turn), -lean, disturbance, -gain, float64(x.bytes())}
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
