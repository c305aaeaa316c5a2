package placement

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// mixPasses bounds the work for a large topic. Further passes change little.
const mixPasses = 4

// mixer spreads the successors of new partitions. Every broker keeps its numbers of replicas and leaders.
type mixer struct {
	slots  map[kafkaproto.NodeID]*slot
	counts successors
	made   [][]kafkaproto.NodeID
}

func (p *placer) mixFollowers(have, made [][]kafkaproto.NodeID) {
	if len(made) == 0 || len(made[0]) < 2 {
		return
	}

	m := mixer{slots: make(map[kafkaproto.NodeID]*slot), counts: make(successors), made: made}
	for at := range p.slots {
		m.slots[p.slots[at].ID] = &p.slots[at]
	}
	for _, replicas := range slices.Concat(have, made) {
		m.counts.count(replicas, 1)
	}

	for range mixPasses {
		reordered := m.pass(m.reorder)
		exchanged := len(made[0]) < len(m.slots) && m.pass(m.exchange)
		reversed := len(made[0]) == 2 && m.pass(m.reverse)
		if !reordered && !exchanged && !reversed {
			return
		}
	}

	for changed := true; changed; { // Afterwards spreadSuccessors finds nothing to do.
		changed = m.pass(m.reorder)
	}
}

// pass offers each partition a better successor, and reports whether any got one. The partition is not counted meanwhile.
func (m *mixer) pass(improve func(n int) bool) (changed bool) {
	for n, replicas := range m.made {
		m.counts.count(replicas, -1)
		changed = improve(n) || changed
		m.counts.count(replicas, 1)
	}
	return changed
}

func (m *mixer) equal(a, b kafkaproto.NodeID) bool {
	return m.slots[a].rank == m.slots[b].rank && m.slots[a].tierOf == m.slots[b].tierOf
}

// cost rates a successor by how often it is one already. Equal ones take turns with the leader's partitions of other
// topics, so that small topics spread together.
func (m *mixer) cost(leader, second kafkaproto.NodeID) int {
	l, n := m.slots[leader], len(m.slots)
	cost := n * m.counts.of(leader, second)
	if others := l.Leaders - l.leads; others > 0 {
		cost += ((m.slots[second].turn-l.turn+n)%n + others) % (n - 1)
	}
	return cost
}

// reorder puts a partition's best follower second.
func (m *mixer) reorder(n int) (changed bool) {
	own := m.made[n]
	for at := 2; at < len(own); at++ {
		if m.cost(own[0], own[at]) < m.cost(own[0], own[1]) && m.equal(own[1], own[at]) {
			own[1], own[at] = own[at], own[1]
			changed = true
		}
	}
	return changed
}

// exchange gets a partition a better successor from one nearby, which takes one of its followers in return.
func (m *mixer) exchange(n int) (changed bool) {
	own, window := m.made[n], 2*len(m.slots)
	now := m.cost(own[0], own[1])
	if !m.hasBetter(own, now) {
		return false
	}

	var partner []kafkaproto.NodeID
	var gain, mine, theirs int
	for _, other := range m.made[max(n-window, 0):min(n+window, len(m.made))] {
		for at := 1; at < len(other) && other[0] != own[0]; at++ {
			saved := now - m.cost(own[0], other[at])
			if saved <= gain || !m.equal(own[1], other[at]) {
				continue
			}

			given := m.inReturn(own, other, at)
			if given > 0 && at == 1 { // The other partition is counted with its present successor.
				saved += m.cost(other[0], other[1]) - len(m.slots) - m.cost(other[0], own[given])
			}
			if given > 0 && saved > gain {
				partner, gain = other, saved
				mine, theirs = given, at
			}
		}
	}
	if partner == nil {
		return false
	}

	m.counts.count(partner, -1)
	own[mine], partner[theirs] = partner[theirs], own[mine]
	own[1], own[mine] = own[mine], own[1]
	m.counts.count(partner, 1)
	return true
}

// hasBetter reports whether a broker that could join a partition would be a cheaper successor. Few partitions have one,
// and the check spares the others the search.
func (m *mixer) hasBetter(own []kafkaproto.NodeID, now int) bool {
	for id, s := range m.slots {
		if slices.Contains(own, id) || m.cost(own[0], id) >= now || !m.equal(own[1], id) {
			continue
		}
		if m.inRack(own, s) == 0 || m.inRack(own[1:], s) > 0 {
			return true
		}
	}
	return false
}

// reverse turns around three partitions of two replicas, each of which is followed by the leader of another. On three
// brokers, no two of them can exchange followers.
func (m *mixer) reverse(n int) (changed bool) {
	own, near := m.made[n], m.made[max(n-3, 0):min(n+4, len(m.made))]
	find := func(leader, second kafkaproto.NodeID) int {
		return slices.IndexFunc(near, func(r []kafkaproto.NodeID) bool { return r[0] == leader && r[1] == second })
	}

	for _, next := range near {
		last := find(next[1], own[0])
		if next[0] != own[1] || last < 0 || !m.equal(own[0], own[1]) || !m.equal(next[0], next[1]) {
			continue
		}

		saved := -2 // for the two that are counted
		for _, r := range [][]kafkaproto.NodeID{own, next, near[last]} {
			saved += m.counts.of(r[0], r[1]) - m.counts.of(r[1], r[0])
		}
		if saved <= 0 {
			continue
		}

		slices.Reverse(own)
		for _, r := range [][]kafkaproto.NodeID{next, near[last]} {
			m.counts.count(r, -1)
			slices.Reverse(r)
			m.counts.count(r, 1)
		}
		return true
	}
	return false
}

// inReturn returns the position of a follower of own that can change places with one of other, or 0.
func (m *mixer) inReturn(own, other []kafkaproto.NodeID, at int) int {
	if slices.Contains(own, other[at]) {
		return 0
	}

	taken := m.slots[other[at]]
	for given := 1; given < len(own); given++ {
		s := m.slots[own[given]]
		if slices.Contains(other, s.ID) || !m.equal(s.ID, taken.ID) {
			continue
		}

		unshared := m.inRack(own, taken) == 0 && m.inRack(other, s) == 0
		if s.rackOf == taken.rackOf || unshared {
			return given
		}
	}
	return 0
}

func (m *mixer) inRack(replicas []kafkaproto.NodeID, s *slot) (n int) {
	for _, id := range replicas {
		n += oneIf(m.slots[id].rackOf == s.rackOf)
	}
	return n
}
