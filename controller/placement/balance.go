package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// exchange is a change for balance: p's replica goes from one broker to the other, and q's, if there
// is a q, comes back for it.
type exchange struct {
	from, to *node
	p, q     *part
	price    copyPrice
	// awaited means that the plan waits for p if it is moving. Idle replicas are copied at once, and would take its place.
	awaited bool
}

func (x *exchange) bytes() int64 {
	if x.q != nil {
		return x.p.Bytes + x.q.Bytes
	}
	return x.p.Bytes
}

// load is what goes from the one broker to the other.
func (x *exchange) load() load {
	v := x.p.load(x.p.Replicas[0] == x.from.ID)
	if x.q != nil {
		v = v.minus(x.q.load(x.q.Replicas[0] == x.to.ID))
	}
	return v
}

// spot is one measure of one broker that is out of tolerance.
type spot struct {
	n *node
	m Measure
}

// balance evens out replicas and bytes, then the leaders of each topic and all leaders, until nothing is out of tolerance, nothing
// helps, or the limits are reached.
func (w *work) balance() {
	var held []Held
	for _, ms := range [...][]Measure{{Replicas, Bytes}, {Leaders}} {
		if ms[0] == Leaders {
			w.spreadTopics()
		}
		// The partitions that have moved may offer a cheaper way in the next plan.
		patient := ms[0] == Leaders && len(w.plan.Moves) > 0
		stuck := make(map[spot]Held)
		for !w.limited {
			s, ok := w.worst(ms, stuck)
			if !ok {
				break
			}
			h := Held{
				Why: WhyNoMove, Broker: s.n.ID, Measure: s.m, Value: s.n.load[s.m], Mean: w.mean[s.m],
			}
			before := len(w.plan.Moves) + len(w.queue)
			if (s.m == Leaders && w.reorder(s, patient)) || (!patient && w.even(s, &h.Refused)) {
				if len(w.plan.Moves)+len(w.queue) > before {
					clear(stuck) // what did not help before may help now
				}
				continue
			}
			stuck[s] = h
		}
		w.allow(len(w.takeQueue()) == 0, w.moves)
		for _, m := range ms {
			for _, n := range w.nodes {
				if h, ok := stuck[spot{n, m}]; ok {
					held = append(held, h)
				}
			}
		}
	}
	// While something else moves, or cannot, these are no news: they may follow from it.
	if len(w.plan.Moves) == 0 && len(w.plan.Held) == 0 {
		w.plan.Held = held
	}
}

// worst finds what is out of tolerance the most, of what is not known to be stuck.
func (w *work) worst(ms []Measure, stuck map[spot]Held) (worst spot, ok bool) {
	most := 0.0
	for _, m := range ms {
		for _, n := range w.nodes {
			if _, known := stuck[spot{n, m}]; known || !n.takes || w.mean[m] == 0 {
				continue
			}
			if e := w.excess(m, n.load[m]) / w.mean[m]; e > most {
				worst, most, ok = spot{n, m}, e, true
			}
		}
	}
	return worst, ok
}

// even makes the best move, or else the best exchange, that helps; false when there is none.
func (w *work) even(s spot, refused *Refused) bool {
	var best exchange
	type finder func(from, to *node, r rule, best *exchange, refused *Refused)
	under := s.n.load[s.m] < w.mean[s.m]
	others := w.partners(s, under)
	// A broker that gave more than its surplus would get it back when the saturated one may give.
	postponed := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.takes && n.spared() && n.load[s.m] > w.hi[s.m] })
	for _, strict := range []bool{true, false} {
		*refused = Refused{}
		for _, find := range []finder{w.lone, w.pair} {
			looked := 0
			for _, other := range others {
				from, to := s.n, other
				if under {
					from, to = other, s.n
				}
				if postponed && from.load[s.m] <= w.mean[s.m] {
					continue
				}
				if w.hopeless(from, to, s.m, refused) {
					continue
				}

				find(from, to, rule{s.m, strict}, &best, refused)
				looked += len(from.on)
				if best.p != nil && looked >= enoughReplicas {
					break
				}
			}
			if best.p != nil {
				w.carry(best, Move{Cause: CauseUneven, Broker: s.n.ID, Measure: s.m, Value: s.n.load[s.m], Mean: w.mean[s.m]})
				return true
			}
		}
	}
	return false
}

// These keep a plan for a large cluster short.
const (
	// enoughReplicas ends the search for a better move.
	enoughReplicas = 10_000
	// manyMoves from one broker are worth a check whether any is possible.
	manyMoves = 500
)

// partners lists the other brokers that take replicas, the farthest on the opposite side of the mean first.
func (w *work) partners(s spot, under bool) []*node {
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n == s.n || !n.takes })
	slices.SortStableFunc(others, func(a, b *node) int {
		if under {
			a, b = b, a
		}
		return cmp.Compare(a.load[s.m], b.load[s.m])
	})
	return others
}

// hopeless reports whether no replica of a broker can go to another for a measure, as between racks of unequal size.
func (w *work) hopeless(from, to *node, m Measure, refused *Refused) bool {
	if len(from.on)*len(w.nodes) < manyMoves {
		return false
	}
	if to.load[m] >= w.hi[m] || from.load[m] <= w.lo[m] {
		refused.Worsens += len(from.on)
		return true
	}
	if to.Saturated > 0 || from.spared() {
		refused.Saturated += len(from.on)
		return true
	}

	if from.exits == nil {
		from.exits = make(map[string]bool)
	}
	open, known := from.exits[to.rackOf]
	if !known {
		open = slices.ContainsFunc(from.on, func(p *part) bool { return w.racksAllow(p, from, to) })
		from.exits[to.rackOf] = open
	}
	if !open {
		refused.Racks += len(from.on)
	}
	return !open
}

// carry puts an exchange into the plan; where the limits have no room, or its partition is still moving, it only says so.
func (w *work) carry(x exchange, m Move) {
	forth := replaced(x.p.Replicas, x.from.ID, x.to.ID)
	copies := 1 + oneIf(x.q != nil)
	inPlan := w.optional == 0 || w.optional+copies <= w.limits.Moves
	if !w.allow(x.p.still() && inPlan, w.moves) {
		return // w.limited ends the search
	}

	if x.q == nil && w.postpones(x, forth, m) {
		w.relist(x.p, forth)
		w.enqueue(queued{p: x.p, to: forth})
		return
	}
	if !w.fits(x.p, forth) {
		return
	}

	var back []kafkaproto.NodeID
	if x.q != nil {
		back = replaced(x.q.Replicas, x.to.ID, x.from.ID)
		if !w.allow(len(w.queue) == 0, w.moves) || !w.fits(x.q, back) {
			return
		}
	}

	w.optional += copies
	w.put(x.p, forth, m)
	if x.q != nil {
		w.put(x.q, back, m)
	}
}

// postpones reports whether the move of one replica for the totals waits, while the plan goes on as if it were made. Other
// senders and receivers then get their moves. A move also waits if it helps only after one that waits.
func (w *work) postpones(x exchange, to []kafkaproto.NodeID, m Move) bool {
	if m.Cause != CauseUneven {
		return false
	}

	depends := slices.ContainsFunc(w.queue, func(q queued) bool {
		return slices.Contains(missing(q.to, q.from), x.from.ID) || slices.Contains(missing(q.from, q.to), x.to.ID)
	})
	if !depends && w.admits(x.p, to) {
		return false
	}

	w.allow(len(w.queue) < w.limits.Moves, w.moves) // looks no further
	return true
}

// rule is what an exchange has to do: make a measure more even. A strict one makes all of them
// together more even as well, and none worse; else the earlier ones count alone.
type rule struct {
	Measure
	strict bool
}

// lone looks at moves of one replica.
func (w *work) lone(from, to *node, r rule, best *exchange, refused *Refused) {
	for _, p := range from.on {
		if slices.Contains(p.Replicas, to.ID) || r.Measure == Leaders && p.Replicas[0] != from.ID {
			continue
		}
		w.weigh(exchange{from: from, to: to, p: p}, r, best, refused)
	}
}

// near is how many replicas on each side of the best size are looked at for an exchange.
const near = 8

// pair looks at exchanges of two replicas: those whose difference is about what is needed.
func (w *work) pair(from, to *node, r rule, best *exchange, refused *Refused) {
	if r.Measure == Replicas {
		return // two for two changes nothing
	}
	want := 0.0 // the difference in bytes that is best
	if r.Measure == Bytes {
		want = (from.load[Bytes] - to.load[Bytes]) / 2
	}
	var back []*part
	for _, q := range to.on {
		if !slices.Contains(q.Replicas, from.ID) && (r.Measure != Leaders || q.Replicas[0] != to.ID) {
			back = append(back, q)
		}
	}
	slices.SortFunc(back, func(a, b *part) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Topic, b.Topic),
			cmp.Compare(a.ID.Partition, b.ID.Partition))
	})
	for _, p := range from.on {
		if slices.Contains(p.Replicas, to.ID) || r.Measure == Leaders && p.Replicas[0] != from.ID {
			continue
		}
		at, _ := slices.BinarySearchFunc(back, float64(p.Bytes)-want, func(q *part, size float64) int {
			return cmp.Compare(float64(q.Bytes), size)
		})
		for _, q := range back[max(0, at-near):min(len(back), at+near)] {
			w.weigh(exchange{from: from, to: to, p: p, q: q}, r, best, refused)
		}
		if refused.Topic == 0 || p.Replicas[0] != from.ID {
			continue
		}

		// Two leaders of one topic can always change places.
		own := p.topic.within(to.led)
		for _, q := range own[:min(len(own), 2*near)] {
			if q.still() && !slices.Contains(q.Replicas, from.ID) {
				w.weigh(exchange{from: from, to: to, p: p, q: q}, r, best, refused)
			}
		}
	}
}

// weigh keeps an exchange if it is the best so far, and counts it if it cannot be.
func (w *work) weigh(x exchange, r rule, best *exchange, refused *Refused) {
	v := x.load()
	lowers := w.gainOf(r.Measure, x.from, x.to, v) > least && (!r.strict || w.gain(x.from, x.to, v) > least)
	last := Leaders
	if !r.strict {
		last = r.Measure
	}
	if best.p != nil && !lowers {
		return
	}
	if lowers {
		x.price = w.copyPrice(&x, v, r.Measure)
	}

	x.awaited = r.Measure == Replicas && x.p.Leader >= 0 && !x.p.Overdue && x.sharesWrites()
	if (best.p == nil || x.price.compare(&best.price) < 0) && w.permits(&x, v, lowers, last, refused) {
		*best = x
	}
}

// permits reports whether an exchange is useful and harms neither a topic's leaders nor a measure up to the last one.
// Otherwise it counts the reason.
func (w *work) permits(x *exchange, v load, useful bool, last Measure, refused *Refused) bool {
	floor := w.disks.floor(balanceAbove)
	switch {
	case (!x.p.still() && !x.awaited) || (x.q != nil && !x.q.still()):
		refused.Busy++
	case !x.to.holds(x.p, floor) || x.q != nil && !x.from.holds(x.q, floor):
		refused.Space++
	case !w.leavesRoom(x.from, x.to, int64(v[Bytes])) || !w.leavesRoom(x.to, x.from, -int64(v[Bytes])):
		refused.Space++
	case !useful:
		refused.TooBig++
	case w.worsens(x.from, x.to, v, last):
		refused.Worsens++
	case !w.racksAllow(x.p, x.from, x.to) || x.q != nil && !w.racksAllow(x.q, x.to, x.from):
		refused.Racks++
	case w.leavesListedRack(x.p, x.from, x.to) || (x.q != nil && w.leavesListedRack(x.q, x.to, x.from)):
		refused.LeaderRack++
	case w.strainsDisk(x.p, x.from, x.to) || (x.q != nil && w.strainsDisk(x.q, x.to, x.from)):
		refused.Saturated++
	case x.leaderHarm() > 0:
		refused.Topic++
	default:
		return true
	}
	return false
}

// racksAllow reports whether the replica that goes shares its new rack with no more than its old one.
func (w *work) racksAllow(p *part, from, to *node) bool {
	before, after := 0, 0
	for _, id := range p.Replicas {
		if n := w.byID[id]; n != nil && n != from {
			if n.rackOf == from.rackOf {
				before++
			}
			if n.rackOf == to.rackOf {
				after++
			}
		}
	}
	return after <= before
}

// reorder shifts one preferred leader from where there are too many to where there are too few, over as many brokers
// as lie between. Nothing is copied. It makes a topic uneven only as a last resort, and never if it is patient.
func (w *work) reorder(s spot, patient bool) bool {
	over := s.n.load[Leaders] > w.mean[Leaders]
	// An empty broker needs leaders, but no chain reaches it.
	mayEnd := func(n *node) bool { return len(n.led)+len(n.followed) > 0 && w.helps(s.n, n, over) }
	if !slices.ContainsFunc(w.nodes, mayEnd) {
		return false
	}

	find := search{w: w, origin: s.n, away: over, goal: totalsGoal{}}
	ways := []freedom{direct, detours, anyTopic}
	if patient {
		ways = ways[:2]
	}
	end := find.run(&stop{n: s.n}, ways...)
	if end == nil {
		return false
	}

	find.carry(end, Move{Cause: CauseUneven, Broker: s.n.ID, Measure: Leaders, Value: s.n.load[Leaders], Mean: w.mean[Leaders]})
	return true
}

// totalsGoal ends a chain at a broker whose total of leaders gains from it.
type totalsGoal struct{ plainChanges }

func (totalsGoal) ends(s *search, at *stop) bool {
	return at.bound == nil && s.w.helps(s.origin, at.n, s.away)
}

func (totalsGoal) compareEnds(s *search, a, b *stop) int {
	return cmp.Or(s.compareRoom(a, b), a.price.compare(b.price))
}

func (totalsGoal) rests(*search, *stop) bool { return false }

// helps reports whether a leader more at the one end and less at the other is more even.
func (w *work) helps(n, far *node, over bool) bool {
	from, to := n, far
	if !over {
		from, to = far, n
	}
	v := load{Leaders: 1}
	return w.gain(from, to, v) > least && !w.worsens(from, to, v, Leaders)
}

// takesLeaders reports whether a broker may get more leaders for balance, which shedLeaders will not take away again.
func (w *work) takesLeaders(n *node) bool {
	return n.takes && w.disks.pressure(n.Disk) == 0 && (n.surplus <= 0 || w.disks.uniform)
}
