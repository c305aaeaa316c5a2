package placement

import (
	"cmp"
	"slices"
)

// freedom is what a search may use.
type freedom int

const (
	direct   freedom = iota // changes that each keep their topic spread, and move no other topic's coordinator
	detours                 // also coordinators, and a leader that a broker can take only by passing on one of the same topic
	anyTopic                // also changes that make a topic uneven
)

// stop is a broker on a chain of leader changes.
type stop struct {
	n     *node
	prev  *stop
	p     *part       // whose leader changes between prev.n and n; nil if the chain begins or begins again here
	price leaderPrice // of that change
	// bound is the topic with which the chain must continue, because it would be uneven otherwise.
	bound *topic
	// credit is the gain of the bound topic at the origin. It pays for a smaller harm where the topic's changes end.
	credit int
}

type stopKey struct {
	n     *node
	bound *topic
}

// goal is what a chain is for: the totals of leaders, one topic's leaders, or the traffic. doc.go draws a chain.
type goal interface {
	// ends reports whether a chain may end at a stop.
	ends(s *search, at *stop) bool
	// compareEnds orders the ends of equally long chains, the better first.
	compareEnds(s *search, a, b *stop) int
	// rests reports whether the chain may end at a stop, and begin again at any broker whose total permits it.
	rests(s *search, at *stop) bool
	// price permits and prices the change of p's leader between a stop and the next broker.
	price(s *search, at *stop, p *part, next *node) (leaderPrice, bool)
}

// plainChanges is part of the goals that permit every change.
type plainChanges struct{}

func (plainChanges) price(s *search, at *stop, p *part, next *node) (leaderPrice, bool) {
	from, to := s.direction(at, next)
	return s.w.leaderPrice(p, from, to), true
}

// search finds a shortest chain of leader changes, breadth first. Each broker inside the chain gets one leader and gives
// one, so only the totals at its ends change. It is an augmenting path in the flow from partitions through their topics'
// bands to the brokers' totals.
type search struct {
	w      *work
	origin *node
	away   bool   // leaders move away from the origin, and otherwise towards it
	own    *topic // that the chain is for, or nil
	pinned bool   // it changes pinned partitions, and otherwise the others
	goal   goal

	// skip marks the brokers, by index, from which no end can be reached.
	skip []bool
	// effort, if set, is the number of partitions after which the search gives up.
	effort int

	free   []*stop // the unbound stops, by node.index
	bound  map[stopKey]*stop
	looked int
}

// run tries each freedom in turn, and returns the last stop of a chain, or nil.
func (s *search) run(start *stop, freedoms ...freedom) *stop {
	for _, f := range freedoms {
		if end := s.explore(start, f); end != nil {
			return end
		}
	}
	return nil
}

func (s *search) explore(start *stop, f freedom) *stop {
	s.free = make([]*stop, len(s.w.nodes))
	s.bound = make(map[stopKey]*stop)
	s.looked = 0
	s.remember(start)
	if start.p != nil && s.goal.ends(s, start) {
		return start
	}

	rested := false
	queue := []*stop{start}
	for ; len(queue) > 0 && (s.effort == 0 || s.looked < s.effort); queue = queue[1:] {
		at := queue[0]
		found := s.expand(at, f)
		if end := s.bestEnd(found); end != nil {
			return end
		}

		queue = append(queue, found...)
		if !rested && at.bound == nil && s.goal.rests(s, at) {
			rested = true
			queue = append(queue, s.beginAgain(at)...)
		}
	}
	return nil
}

func (s *search) bestEnd(found []*stop) (best *stop) {
	for _, at := range found {
		if s.goal.ends(s, at) && (best == nil || s.goal.compareEnds(s, at, best) < 0) {
			best = at
		}
	}
	return best
}

// change is what happens to the leaders of the broker at which a chain ends. The origin has the opposite.
func (s *search) change() int32 {
	if s.away {
		return 1
	}
	return -1
}

// bears reports whether a broker's total of leaders may change without going further out of tolerance.
func (s *search) bears(n *node, change int32) bool {
	return s.w.excess(Leaders, n.load[Leaders]+float64(change)) <= s.w.excess(Leaders, n.load[Leaders])
}

// keepsTotals reports whether a chain that ends at n leaves nothing for the balancing of totals to undo (L7).
func (s *search) keepsTotals(n *node) bool {
	switch {
	case n == s.origin:
		return true
	case s.pinned:
		return int(s.change())*(s.origin.pinned-n.pinned) > 0
	}
	return s.bears(s.origin, -s.change()) && s.bears(n, s.change())
}

// compareRoom prefers the end whose total has the most use for the change.
func (s *search) compareRoom(a, b *stop) int {
	return int(s.change()) * cmp.Compare(a.n.leaders(s.pinned), b.n.leaders(s.pinned))
}

func (s *search) beginAgain(at *stop) (found []*stop) {
	for _, n := range s.w.nodes {
		if n.takes && n != s.origin && s.free[n.index] == nil && !s.skips(n) && s.bears(n, -s.change()) {
			found = append(found, s.remember(&stop{n: n, prev: at}))
		}
	}
	return found
}

func (s *search) skips(n *node) bool { return s.skip != nil && s.skip[n.index] }

func (s *search) remember(at *stop) *stop {
	if at.bound == nil {
		s.free[at.n.index] = at
	} else {
		s.bound[stopKey{at.n, at.bound}] = at
	}
	return at
}

// expand returns the new stops that one more change reaches, each by its cheapest partition.
func (s *search) expand(at *stop, f freedom) (found []*stop) {
	parts := at.n.followed
	if s.away {
		parts = at.n.led
	}
	if at.bound != nil {
		parts = at.bound.within(parts)
	}
	s.looked += len(parts)

	for _, p := range parts {
		if !s.usable(at, p, f) {
			continue
		}

		others := p.Replicas[:1]
		if s.away {
			others = p.Replicas[1:]
		}
		for _, id := range others {
			if next := s.step(at, p, s.w.byID[id], f); next != nil {
				found = append(found, next)
			}
		}
	}
	return found
}

func (s *search) usable(at *stop, p *part, f freedom) bool {
	switch {
	case !p.still() || p.pinned() != s.pinned:
		return false
	case at.bound != nil || f == anyTopic:
		return true
	case f == direct && p.topic.coordinates && p.topic != s.own:
		return false
	}
	return p.topic.leaderHarm(at.n, -s.change()) <= 0
}

// step considers a change of p's leader between a stop and a broker. It returns the broker's stop if that is new.
func (s *search) step(at *stop, p *part, n *node, f freedom) *stop {
	if n == nil || !n.takes {
		return nil
	}

	next := stop{n: n, prev: at, p: p}
	known := s.free[n.index]
	if harm := p.topic.leaderHarm(n, s.change()); f != anyTopic && harm > 0 && harm >= at.credit {
		if f == direct && p.topic != s.own {
			return nil
		}
		next.bound, next.credit = p.topic, at.credit
		known = s.bound[stopKey{n, p.topic}]
	}
	if (known != nil && (known.prev != at || known.p == nil)) || (next.bound == nil && s.skips(n)) {
		return nil
	}

	var ok bool
	next.price, ok = s.priceOf(at, p, n)
	switch {
	case !ok:
	case known == nil:
		return s.remember(new(next))
	case next.price.compare(known.price) < 0:
		*known = next
	}
	return nil
}

func (s *search) priceOf(at *stop, p *part, next *node) (leaderPrice, bool) {
	if from, to := s.direction(at, next); !s.w.mayLead(p, from, to) {
		return leaderPrice{}, false
	}
	return s.goal.price(s, at, p, next)
}

// direction returns the old and the new leader of a change between a stop and the next broker.
func (s *search) direction(at *stop, next *node) (from, to *node) {
	if s.away {
		return at.n, next
	}
	return next, at.n
}

// mayLead reports whether racks and disks let a broker take over as p's preferred leader.
func (w *work) mayLead(p *part, from, to *node) bool {
	return w.takesLeaders(to) && w.rank(p, from.ID) == w.rank(p, to.ID)
}

// changes lists the stops of a chain that change a leader, from the origin on.
func (end *stop) changes() (all []*stop) {
	for at := end; at != nil; at = at.prev {
		if at.p != nil {
			all = append(all, at)
		}
	}
	slices.Reverse(all)
	return all
}

// carry puts a chain into the plan, and returns its length. If the limits have no room, it only says so.
func (s *search) carry(end *stop, m Move) int {
	changes := end.changes()
	if !s.w.fitsReorders(len(changes)) {
		return 0
	}

	for _, at := range changes {
		leader := at.n
		if !s.away {
			leader = at.prev.n
		}
		s.w.put(at.p, ledBy(at.p.Replicas, leader.ID), m)
	}
	return len(changes)
}
