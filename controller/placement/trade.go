package placement

import (
	"cmp"
	"slices"
)

const (
	// candidates is how many of a broker's partitions are tried for each criterion.
	candidates = 16
	// moveBytes is added to the size of each copy, because even an empty one has a price.
	moveBytes = 1 << 20
)

// firstStill adds the first candidates that can move to a list.
func firstStill(list, parts []*part) []*part {
	for full := len(list) + candidates; len(parts) > 0 && len(list) < full; parts = parts[1:] {
		if parts[0].still() && !slices.Contains(list, parts[0]) {
			list = append(list, parts[0])
		}
	}
	return list
}

// trader looks for the exchange with the most benefit per byte copied, of those that harm no total and no topic (L7).
type trader struct {
	w       *work
	benefit func(*exchange, load) float64
	refused *Refused
	best    exchange
	price   tradePrice // of best
}

// trade moves one of some replicas off a broker, alone or else for one in return. It reports whether it found a move.
// The move waits for earlier reassignments, because their partitions may offer a cheaper way once they can change again.
func (w *work) trade(from *node, parts []*part, benefit func(*exchange, load) float64, m Move, refused *Refused) bool {
	t := trader{w: w, benefit: benefit, refused: refused}
	for _, try := range []func(from, to *node, p *part){t.alone, t.inReturn} {
		for _, to := range w.nodes {
			for _, p := range parts {
				if to.takes && !slices.Contains(p.Replicas, to.ID) {
					try(from, to, p)
				}
			}
		}
		if t.best.p == nil {
			continue
		}

		if w.allow(w.earlier == 0, w.moves) {
			w.carry(t.best, m)
		}
		return true
	}
	return false
}

func (t *trader) alone(from, to *node, p *part) { t.weigh(exchange{from: from, to: to, p: p}) }

// inReturn tries the smallest replicas, those of about p's size and those of its topic, both leaders and followers.
func (t *trader) inReturn(from, to *node, p *part) {
	if !p.still() || !t.w.racksAllow(p, from, to) || t.w.strainsDisk(p, from, to) {
		return // alone has counted it
	}

	if to.bySize == nil {
		for _, parts := range [][]*part{to.led, to.followed} {
			sorted := slices.Clone(parts)
			slices.SortStableFunc(sorted, func(a, b *part) int { return cmp.Compare(a.Bytes, b.Bytes) })
			to.bySize = append(to.bySize, sorted)
		}
	}

	for role, parts := range [][]*part{to.led, to.followed} {
		sorted := to.bySize[role]
		at, _ := slices.BinarySearchFunc(sorted, p.Bytes, func(q *part, size int64) int { return cmp.Compare(q.Bytes, size) })
		for _, some := range [][]*part{sorted, sorted[max(0, at-candidates/2):], p.topic.within(parts)} {
			for _, q := range some[:min(len(some), candidates)] {
				if q.still() && !slices.Contains(q.Replicas, from.ID) {
					t.weigh(exchange{from: from, to: to, p: p, q: q})
				}
			}
		}
	}
}

func (t *trader) weigh(x exchange) {
	v := x.load()
	benefit := t.benefit(&x, v)
	var price tradePrice
	if benefit > 0 {
		price = x.tradePrice(benefit)
	}

	if t.best.p != nil && (benefit <= 0 || price.compare(&t.price) >= 0) {
		return
	}
	if !t.w.permits(&x, v, benefit > 0, Leaders, t.refused) {
		return
	}
	if !t.w.keepsLeaders(&x) {
		t.refused.Worsens++
		return
	}
	t.best, t.price = x, price
}

// keepsLeaders reports whether the rules for LeaderRacks and for filling disks will accept the exchange's leaders.
func (w *work) keepsLeaders(x *exchange) bool {
	keeps := func(p *part, from, to *node) bool {
		return w.rank(p, from.ID) == w.rank(p, to.ID) && (p.Replicas[0] != from.ID || w.takesLeaders(to))
	}

	pinned := oneIf(x.p.pinnedTo(x.from))
	if x.q != nil {
		pinned -= oneIf(x.q.pinnedTo(x.to))
	}
	shared := pinned == 0 || pinned*(x.from.pinned-x.to.pinned) > 0
	return shared && keeps(x.p, x.from, x.to) && (x.q == nil || keeps(x.q, x.to, x.from))
}
