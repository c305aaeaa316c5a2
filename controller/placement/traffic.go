package placement

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// These are shares of the mean traffic.
const (
	trafficTolerance = 0.2
	// trafficMargin is how far the receiver of a move must stay below what the source had. Rates that waver by less
	// cannot reverse the move.
	trafficMargin = 0.05
)

// These bound the partitions that are looked at by one search for traffic, and by all searches for one broker in a plan.
const (
	searchEffort = 5000
	brokerEffort = 40 * searchEffort
)

// Traffic is a broker's bytes per second, now and when the moves of a plan are done.
type Traffic struct {
	Broker                    kafkaproto.NodeID
	Served, Written           float64
	ServedAfter, WrittenAfter float64
}

// trafficNow counts what is served at the actual leaders, and what is written at the replicas that have the data.
func (w *work) trafficNow() []Traffic {
	all := make([]Traffic, len(w.nodes))
	for _, n := range w.nodes {
		all[n.index].Broker = n.ID
	}

	for _, p := range w.parts {
		if p.In+p.Out == 0 {
			continue
		}
		if n := w.byID[p.Leader]; n != nil {
			all[n.index].Served += p.In + p.Out
		}
		for _, id := range slices.Concat(p.Replicas, p.Removing) {
			if n := w.byID[id]; n != nil && !slices.Contains(p.Adding, id) {
				all[n.index].Written += p.In
			}
		}
	}
	return all
}

func (w *work) trafficAfter() {
	for _, n := range w.nodes {
		w.plan.Traffic[n.index].ServedAfter = max(n.load[Rate], 0)
		w.plan.Traffic[n.index].WrittenAfter = max(n.load[Written], 0)
	}
}

// relief is an attempt to take traffic off one broker. The lasting rates choose the move, and the current rates must
// agree with it.
type relief struct {
	w            *work
	n            *node
	now, lasting Measure
	// worth is the least rate that a move must take off the broker.
	worth   float64
	refused Refused

	// These are kept from one move to the next.
	looked           int
	largest          *part
	busiest, densest []*part
}

func (w *work) evenWritten() []Held {
	return w.evenTraffic(Written, lastingWritten, (*relief).copyReplica)
}

// evenServed copies a leading replica only if no change of leader helps any broker.
func (w *work) evenServed() []Held {
	w.evenTraffic(Rate, lastingRate, (*relief).changeLeader)
	if len(w.plan.Moves) > 0 {
		return nil
	}
	return w.evenTraffic(Rate, lastingRate, (*relief).copyReplica)
}

// evenTraffic relieves the brokers that are over the tolerance, the busiest first. It explains those that stay over it.
func (w *work) evenTraffic(now, lasting Measure, relieve func(*relief) bool) (held []Held) {
	if w.limits.SmallRate <= 0 {
		return nil
	}

	stuck := make(map[*node]bool)
	reliefs := make(map[*node]*relief)
	for w.proceeds() {
		var busiest *node
		for _, n := range w.nodes {
			over := n.takes && !stuck[n] && n.load[now] > w.hi[now]
			if over && (busiest == nil || n.load[lasting] > busiest.load[lasting]) {
				busiest = n
			}
		}
		if busiest == nil {
			break
		}

		if reliefs[busiest] == nil {
			reliefs[busiest] = &relief{w: w, n: busiest, now: now, lasting: lasting}
		}
		if h, ok := reliefs[busiest].try(relieve); !ok {
			stuck[busiest] = true
			held = append(held, h)
		}
	}
	return held
}

// try makes a move, or says why there is none.
func (r *relief) try(relieve func(*relief) bool) (h Held, moved bool) {
	w, n := r.w, r.n
	if r.largest == nil || r.largest.touched {
		r.largest = slices.MaxFunc(n.on, func(a, b *part) int { return cmp.Compare(r.rate(a, r.now), r.rate(b, r.now)) })
	}

	largest := r.largest
	h = Held{Why: WhyNoMove, Broker: n.ID, Measure: r.now, Value: n.load[r.now], Mean: w.mean[r.now]}
	if r.rate(largest, r.now) > w.mean[r.now] {
		h.Why, h.Topic, h.Partition = WhyHotPartition, largest.Topic, largest.ID.Partition
	}

	// No move takes the broker below its largest partition, or only to make another broker as busy.
	rest := n.load[r.now] - r.rate(largest, r.now)
	if rest <= max(trafficMargin*w.mean[r.now], idleRate) {
		return h, false
	}
	if n.load[r.lasting] <= w.hi[r.lasting] {
		h.Why = WhyNotLasting
		return h, false
	}

	r.worth = n.load[r.lasting] / float64(10*len(n.on))
	r.refused = Refused{}
	moved = relieve(r)
	h.Refused = r.refused
	return h, moved
}

// rate is what a partition adds to a measure of the broker.
func (r *relief) rate(p *part, m Measure) float64 { return p.load(p.Replicas[0] == r.n.ID)[m] }

func (r *relief) move() Move {
	return Move{Cause: CauseTraffic, Broker: r.n.ID, Measure: r.now, Value: r.n.load[r.now], Mean: r.w.mean[r.now]}
}

// ceiling is the most lasting traffic that another broker may have after a move.
func (r *relief) ceiling() float64 { return r.n.load[r.lasting] - trafficMargin*r.w.mean[r.lasting] }

// accepts reports whether another broker may get the load v.
func (r *relief) accepts(n *node, v load, ceiling float64) bool {
	lasting := v[r.lasting] <= 0 || n.load[r.lasting]+v[r.lasting] <= ceiling
	return lasting && (v[r.now] <= 0 || n.load[r.now]+v[r.now] < r.n.load[r.now])
}

// relieves reports whether giving up the load v is worth a move.
func (r *relief) relieves(v load) bool { return v[r.lasting] >= r.worth && v[r.now] > 0 }

// benefit is by how much the busier of two brokers falls when the load v moves. Falling below half the tolerance is
// worth nothing more.
func (r *relief) benefit(to *node, v load) float64 {
	aim := (r.w.mean[r.lasting] + r.w.hi[r.lasting]) / 2
	before := r.n.load[r.lasting]
	return before - max(before-v[r.lasting], to.load[r.lasting]+v[r.lasting], aim)
}

// candidates returns the broker's partitions with the most traffic, and those with the most for their size.
func (r *relief) candidates() []*part {
	if r.busiest == nil {
		parts := slices.DeleteFunc(slices.Clone(r.n.on), func(p *part) bool { return !r.relieves(p.load(p.Replicas[0] == r.n.ID)) })
		r.busiest = byPrice(parts, func(p *part) float64 { return -r.rate(p, r.lasting) }, compareAmounts)
		r.densest = byPrice(parts, func(p *part) float64 { return float64(p.Bytes+moveBytes) / r.rate(p, r.lasting) }, compareAmounts)
	}
	return firstStill(firstStill(nil, r.busiest), r.densest)
}

func (r *relief) copyReplica() bool {
	return r.w.trade(r.n, r.candidates(), func(x *exchange, v load) float64 {
		undoesWritten := r.now == Rate && r.w.overloads(x, v, lastingWritten)
		if undoesWritten || !r.relieves(v) || !r.accepts(x.to, v, r.ceiling()) {
			return 0
		}
		return r.benefit(x.to, v)
	}, r.move(), &r.refused)
}

// changeLeader hands a busy partition to one of its followers. It first tries to keep all receivers within the tolerance.
func (r *relief) changeLeader() bool {
	if r.looked > brokerEffort {
		return false
	}

	var starts []*stop
	for _, p := range r.candidates() {
		for _, id := range p.Replicas[1:] {
			to := r.w.byID[id]
			if to == nil || !r.w.mayLead(p, r.n, to) {
				continue
			}
			start := &stop{n: to, prev: &stop{n: r.n}, p: p}
			if p.topic.leaderHarm(to, 1) > 0 {
				start.bound = p.topic
			}
			starts = append(starts, start)
		}
	}
	slices.SortStableFunc(starts, func(a, b *stop) int {
		return cmp.Or(
			compareAmounts(r.benefit(b.n, b.served()), r.benefit(a.n, a.served())),
			compareAmounts(a.n.load[r.lasting], b.n.load[r.lasting]),
		)
	})

	for _, ceiling := range slices.Compact([]float64{min(r.w.hi[r.lasting], r.ceiling()), r.ceiling()}) {
		for _, start := range starts {
			s := r.searchFrom(start.p, ceiling)
			end := s.run(start, direct)
			r.looked += s.looked
			if end != nil && r.acceptsChain(end, ceiling) {
				r.w.gradual += s.carry(end, r.move())
				return true
			}
			if r.looked > brokerEffort {
				return false
			}
		}
	}
	return false
}

// served is what the broker of a stop gets.
func (at *stop) served() load {
	if at.p == nil {
		return load{}
	}
	return at.p.load(true)
}

// searchFrom returns a search for the further changes that the totals and the topics need once the broker gives up first.
func (r *relief) searchFrom(first *part, ceiling float64) *search {
	g := &trafficGoal{r: r, first: first, limit: ceiling, needsOwn: first.topic.leaderHarm(r.n, -1) > 0}
	return &search{w: r.w, origin: r.n, away: true, own: first.topic, pinned: first.pinned(), goal: g, effort: searchEffort}
}

// trafficGoal ends a chain at a broker that can keep the traffic that it gets, or back at the relieved broker.
type trafficGoal struct {
	r        *relief
	first    *part   // that the relieved broker gives up
	limit    float64 // the ceiling of every other broker
	needsOwn bool    // the relieved broker must get another leader of that topic
}

func (g *trafficGoal) keeps(at *stop) bool {
	return at.bound == nil && !g.needsOwn && g.r.accepts(at.n, at.served(), g.limit)
}

func (g *trafficGoal) ends(s *search, at *stop) bool {
	return at.n == g.r.n || (g.keeps(at) && s.keepsTotals(at.n))
}

func (g *trafficGoal) compareEnds(_ *search, a, b *stop) int { return a.price.compare(b.price) }

func (g *trafficGoal) rests(s *search, at *stop) bool {
	return !s.pinned && g.keeps(at) && s.bears(at.n, 1)
}

func (g *trafficGoal) price(_ *search, at *stop, p *part, next *node) (leaderPrice, bool) {
	r, v := g.r, p.load(true)
	ok := r.accepts(at.n, at.served().minus(v), g.limit)
	if next == r.n {
		ok = ok && r.relieves(g.first.load(true).minus(v)) && (p.topic == g.first.topic || !g.needsOwn)
	}
	return leaderPrice{lastingRate: v[r.lasting], disturbance: v[r.now], bytes: p.Bytes}, ok
}

// acceptsChain checks the sums of a chain, which can pass a broker twice.
func (r *relief) acceptsChain(end *stop, ceiling float64) bool {
	gets := make(map[*node]load)
	for _, at := range end.changes() {
		gets[at.n] = gets[at.n].plus(at.served())
		gets[at.prev.n] = gets[at.prev.n].minus(at.served())
	}

	for n, v := range gets {
		if n != r.n && !r.accepts(n, v, ceiling) {
			return false
		}
	}
	return true
}
