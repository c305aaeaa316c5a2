package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// load is an amount of each measure.
type load [measures]float64

// least is a gain that is none: below it lie the errors of floating point.
const least = 1e-9

// node is a broker while a plan is made.
type node struct {
	Broker
	index   int // in work.nodes
	rackOf  string
	lost    bool
	takes   bool // new replicas
	load    load
	on      []*part // with a replica here
	surplus int64   // bytes to shed
	pinned  int     // partitions with LeaderRacks that it is the preferred leader of
	// led and followed divide the replicas that it had before the plan, in the order of work.parts.
	led, followed []*part
	bySize        [][]*part       // both lists in the order of size, once a trade needs them
	exits         map[string]bool // the racks to which any of its replicas may go, as far as they were checked

	sends, receives lane
	standing        standing
	// reportedFree is the free space before the plan, with what is about to be freed.
	reportedFree int64
	// incoming is what Disk.Free was lowered by for the copies that began before the plan.
	incoming int64
	// reserved is what Disk.Free was lowered by for the copies of the plan.
	reserved int64
	// savedShare is the part of its replicas' size that the file system saves by compression, at least.
	savedShare float64
}

// part is a partition while a plan is made; Replicas is a copy.
type part struct {
	Partition
	touched bool // in the plan already
	topic   *topic
}

// still reports whether the partition can be moved in this plan.
func (p *part) still() bool { return !p.touched && !p.Moving && p.Leader >= 0 }

// load is what one replica weighs.
func (p *part) load(leads bool) load {
	v := load{Replicas: 1, Bytes: float64(p.Bytes), Written: p.In, lastingWritten: p.LastingIn}
	if leads {
		v[Rate] = p.In + p.Out
		v[lastingRate] = p.LastingIn + p.LastingOut
	}
	if leads && !p.pinned() { // L6
		v[Leaders] = 1
	}
	return v
}

func (v load) plus(o load) load {
	for m := range v {
		v[m] += o[m]
	}
	return v
}

func (v load) minus(o load) load {
	for m := range v {
		v[m] -= o[m]
	}
	return v
}

// work is a plan in the making: the cluster as it will be when the plan is carried out.
type work struct {
	limits       Limits
	nodes        []*node // by id
	byID         map[kafkaproto.NodeID]*node
	parts        []*part // by topic and number
	topics       []*topic
	takers       int
	disks        disks
	mean, hi, lo load
	plan         Plan
	queue        []queued
	moves        int // under way
	earlier      int // of those, the ones that began before this plan and are not overdue
	optional     int // copies for balance in this plan
	reorders     int
	gradual      int  // reorders that count against Limits.Gradual
	limited      bool // WhyLimit was told
}

func newWork(c Cluster, l Limits) *work {
	w := &work{limits: l, disks: compareDisks(c.Brokers), byID: make(map[kafkaproto.NodeID]*node)}
	for _, b := range c.Brokers {
		n := &node{Broker: b, rackOf: b.rack(), lost: b.Fenced && b.Away >= l.LostAfter}
		if l.SmallRate <= 0 {
			n.Saturated = 0
		}
		n.takes = !b.Fenced && !b.Draining && !b.Stopping && !b.Cordoned
		if n.takes {
			w.takers++
		}
		w.nodes = append(w.nodes, n)
		w.byID[b.ID] = n
	}
	slices.SortFunc(w.nodes, func(a, b *node) int { return cmp.Compare(a.ID, b.ID) })
	for at, n := range w.nodes {
		n.index = at
	}
	w.parts = make([]*part, 0, len(c.Partitions))
	parts := make([]part, len(c.Partitions))
	for at, p := range c.Partitions {
		p.Replicas = slices.Clone(p.Replicas)
		p.LeaderRacks = effectiveRacks(p.LeaderRacks, c.Brokers)
		// A move to a broker that will not take it is planned anew.
		p.Moving = p.Moving && !slices.ContainsFunc(p.Adding, func(id kafkaproto.NodeID) bool { return w.leaving(id) != 0 })
		parts[at].Partition = p
		w.parts = append(w.parts, &parts[at])
		if p.Moving {
			w.countUnderWay(&parts[at])
		}
	}
	slices.SortFunc(w.parts, func(a, b *part) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.ID.Partition, b.ID.Partition))
	})
	for _, p := range w.parts {
		w.countPinned(p, 1)
		for at, id := range p.Replicas {
			v := p.load(at == 0)
			for m := range v {
				w.mean[m] += v[m]
			}
			if n := w.byID[id]; n != nil {
				n.add(p, v)
			}
		}
	}
	w.groupTopics()
	w.estimateCompression()
	w.accountMoves()
	w.compareWithPeers()
	w.bounds()
	return w
}

// settle takes the mean of what is on the brokers that take replicas, now that all that can come to
// them is there.
func (w *work) settle() {
	w.mean = load{}
	for _, n := range w.nodes {
		if n.takes {
			for m, x := range n.load {
				w.mean[m] += x
			}
		}
	}
	w.bounds()
	w.shareTopics()
}

func (n *node) add(p *part, v load) {
	n.on = append(n.on, p)
	n.shift(v, 1)
}

func (n *node) shift(v load, sign float64) {
	for m := range v {
		n.load[m] += sign * v[m]
	}
}

// bounds makes means of sums, and sets how much of each measure is within tolerance.
func (w *work) bounds() {
	for m := range measures {
		w.mean[m] /= float64(max(w.takers, 1))
		slack := w.mean[m] * w.limits.Tolerance
		if m == Bytes {
			slack = max(slack, float64(w.limits.SmallBytes))
		}
		w.hi[m], w.lo[m] = w.mean[m]+slack, w.mean[m]-slack
		if m >= Rate {
			w.hi[m] = w.mean[m] + max(w.mean[m]*trafficTolerance, w.limits.SmallRate)
			w.lo[m] = 0
		}
		if m == Replicas || m == Leaders {
			w.hi[m] = max(w.hi[m], math.Ceil(w.mean[m]))
			w.lo[m] = min(w.lo[m], math.Floor(w.mean[m]))
		}
	}
}

// excess is how far an amount is out of tolerance. Sums of bytes have no errors worth a thought, but
// means do.
func (w *work) excess(m Measure, x float64) float64 {
	over := max(x-w.hi[m], w.lo[m]-x)
	if over <= least*w.mean[m] {
		return 0
	}
	return over
}

// gain is by how much the sum of the squared relative distances from the means falls when a load
// goes from one broker to another.
func (w *work) gain(from, to *node, v load) (sum float64) {
	for m := range Rate {
		sum += w.gainOf(m, from, to, v)
	}
	return sum
}

// gainOf is one measure's part of it: f²+t²-(f-x)²-(t+x)² = 2x(f-t-x).
func (w *work) gainOf(m Measure, from, to *node, v load) float64 {
	if w.mean[m] == 0 {
		return 0
	}
	return 2 * v[m] * (from.load[m] - to.load[m] - v[m]) / (w.mean[m] * w.mean[m])
}

// worsens reports whether a measure up to the last one would be further out of tolerance at one of
// the two.
func (w *work) worsens(from, to *node, v load, last Measure) bool {
	for m := range last + 1 {
		if w.excess(m, from.load[m]-v[m]) > w.excess(m, from.load[m]) ||
			w.excess(m, to.load[m]+v[m]) > w.excess(m, to.load[m]) {
			return true
		}
	}
	return false
}

// shared counts the pairs of replicas that share a rack.
func (w *work) shared(replicas []kafkaproto.NodeID) (pairs int) {
	for n, id := range replicas {
		for _, o := range replicas[:n] {
			if a, b := w.byID[id], w.byID[o]; a != nil && b != nil && a.rackOf == b.rackOf {
				pairs++
			}
		}
	}
	return pairs
}

// replaced gives replicas with one broker for another.
func replaced(replicas []kafkaproto.NodeID, from, to kafkaproto.NodeID) []kafkaproto.NodeID {
	next := slices.Clone(replicas)
	next[slices.Index(next, from)] = to
	return next
}

// fitsReorders reports whether the limits have room for so many changes of the preferred leader.
func (w *work) fitsReorders(n int) bool {
	return w.allow(w.reorders+n <= w.limits.Reorders, w.reorders)
}

// allow says it, once, when the limits are reached.
func (w *work) allow(ok bool, underWay int) bool {
	if !ok && !w.limited {
		w.limited = true
		w.hold(Held{Why: WhyLimit, Broker: -1, Partitions: underWay})
	}
	return ok
}

// put starts a move: it gives a partition its new replicas, and counts the copies that those need.
func (w *work) put(p *part, to []kafkaproto.NodeID, m Move) {
	added := missing(to, p.Replicas)
	rearranged := len(added) > 0 || to[0] != p.Replicas[0]
	to = w.inRackOrder(p, to)
	if rearranged {
		to = w.withBestSuccessor(p, to)
	}

	if len(added) > 0 {
		w.moves++
		w.countCopies(p, added, w.urgency(missing(p.Replicas, to)))
		w.reserve(p, added, 1)
		m.Copy = int64(len(added)) * p.Bytes
	} else {
		w.reorders++
	}
	w.record(p, to, m)
}

// record adds a move to the plan.
func (w *work) record(p *part, to []kafkaproto.NodeID, m Move) {
	m.Partition, m.Topic, m.Version = p.ID, p.Topic, p.Version
	m.From, m.To = slices.Clone(p.Replicas), slices.Clone(to)
	w.plan.Moves = append(w.plan.Moves, m)

	w.relist(p, to)
	w.assign(p, to)
	p.touched = true
}

// relist updates the brokers' lists for p's new replicas.
func (w *work) relist(p *part, to []kafkaproto.NodeID) {
	for _, id := range missing(p.Replicas, to) {
		if n := w.byID[id]; n != nil {
			n.on = slices.DeleteFunc(n.on, func(o *part) bool { return o == p })
		}
	}
	for _, id := range missing(to, p.Replicas) {
		if n := w.byID[id]; n != nil {
			n.on = append(n.on, p)
		}
	}
}

// assign gives p other replicas, and updates the loads and counts.
func (w *work) assign(p *part, to []kafkaproto.NodeID) {
	w.count(p, -1)
	p.Replicas = to
	w.count(p, 1)
}

func (w *work) count(p *part, change int) {
	for at, id := range p.Replicas {
		if n := w.byID[id]; n != nil {
			n.shift(p.load(at == 0), float64(change))
		}
	}

	w.countPinned(p, change)
	w.countInTopic(p, int32(change))
	p.topic.successors.count(p.Replicas, change)
}

func sameSet(a, b []kafkaproto.NodeID) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(id kafkaproto.NodeID) bool {
		return !slices.Contains(b, id)
	})
}

func (w *work) evenness() []Evenness {
	var all []Evenness
	for m := range Rate {
		e := Evenness{Measure: m, Mean: w.mean[m], LeastOn: -1, MostOn: -1, Within: true}
		for _, n := range w.nodes {
			if !n.takes {
				continue
			}
			x := n.load[m]
			e.Within = e.Within && w.excess(m, x) == 0
			if m == Leaders {
				x += float64(n.pinned)
				e.Mean += float64(n.pinned) / float64(w.takers)
			}
			if e.LeastOn < 0 || x < e.Least {
				e.Least, e.LeastOn = x, n.ID
			}
			if e.MostOn < 0 || x > e.Most {
				e.Most, e.MostOn = x, n.ID
			}
		}
		all = append(all, e)
	}
	return all
}

// leaving says why a broker's replicas have to go; 0 when they need not.
func (w *work) leaving(id kafkaproto.NodeID) Cause {
	switch n := w.byID[id]; {
	case n == nil || n.lost:
		return CauseLost
	case n.Draining:
		return CauseDrain
	}
	return 0
}

// waiting reports whether a broker is away that may come back: what is uneven without it need not
// be so with it.
func (w *work) waiting() (yes bool) {
	for _, n := range w.nodes {
		if (n.Fenced || n.Stopping) && !n.lost && !n.Draining {
			yes = true
			h := Held{Why: WhyAway, Broker: n.ID, Partitions: len(n.on)}
			if n.Fenced {
				h.Left = w.limits.LostAfter - n.Away
			}
			w.hold(h)
		}
	}
	return yes
}
