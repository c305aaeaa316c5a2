package streams

import (
	"cmp"
	"math"
	"slices"
)

// assignorName is the name that StreamsGroupDescribe reports.
const assignorName = "sticky"

// candidate is a member as the assignor sees it.
type candidate struct {
	process  string
	zones    []string       // its value for each rack-aware tag
	previous taskSet        // its last target
	offsets  map[task]int64 // positions of the state that it has on disk
	next     taskSet        // the result
}

// stateCopy is a member that has state of a task. A higher position is more recent.
type stateCopy struct {
	holder   *candidate
	position int64
}

// assignor computes one target assignment. The result depends only on the arguments of assign and their order.
type assignor struct {
	members   []*candidate
	processes map[string][]*candidate
	copies    map[task][]stateCopy  // most recent first
	placed    map[task][]*candidate // in the new assignment
}

// assign sets next of each member. Members differ by at most one in their number of active tasks, and by at most one
// in their number of stateful active tasks. Within that balance a task stays with its member, or else moves to a
// process that has its state. All replicas of a task are in different processes.
func assign(members []*candidate, stateful, stateless []task, standbys int) {
	if len(members) == 0 {
		return
	}
	a := assignor{members, map[string][]*candidate{}, map[task][]stateCopy{}, map[task][]*candidate{}}
	for _, m := range members {
		m.next = taskSet{}
		a.processes[m.process] = append(a.processes[m.process], m)
		for t, g := range m.previous {
			a.copies[t] = append(a.copies[t], stateCopy{m, math.MaxInt64 - int64(g.role)})
		}
		for t, offset := range m.offsets {
			a.copies[t] = append(a.copies[t], stateCopy{m, min(offset, math.MaxInt64-int64(roleCount))})
		}
	}
	for _, copies := range a.copies {
		slices.SortStableFunc(copies, func(x, y stateCopy) int { return cmp.Compare(y.position, x.position) })
	}
	a.placeActives(stateful)
	a.placeActives(stateless)
	a.placeStandbys(stateful, min(standbys, len(a.processes)-1))
}

func (a *assignor) place(t task, m *candidate, r role) {
	m.next[t] = grant{role: r}
	a.placed[t] = append(a.placed[t], m)
}

// quota allows each member base active tasks, and spare members one more.
type quota struct{ base, spare int }

// offer assigns an active task if the member has capacity.
func (a *assignor) offer(t task, m *candidate, q *quota) bool {
	switch load := len(m.next); {
	case load == q.base && q.spare > 0:
		q.spare--
	case load >= q.base:
		return false
	}
	a.place(t, m, active)
	return true
}

func (a *assignor) placeActives(tasks []task) {
	total := len(a.placed) + len(tasks)
	q := &quota{total / len(a.members), total % len(a.members)}
	for _, m := range a.members {
		if len(m.next) > q.base {
			q.spare--
		}
	}
	for _, t := range a.retentionOrder(tasks) {
		if copies := a.copies[t]; len(copies) > 0 && copies[0].holder.previous.has(t, active) {
			a.offer(t, copies[0].holder, q)
		}
	}
	var rest []task
	for _, t := range tasks {
		if a.placed[t] == nil && !a.offerToStateHolders(t, q) {
			rest = append(rest, t)
		}
	}
	// The quota equals the number of tasks, so the queue holds a member for as long as a task remains.
	for queue := a.leastLoadedFirst(); len(rest) > 0; queue = queue[1:] {
		if a.offer(rest[0], queue[0], q) {
			rest, queue = rest[1:], append(queue, queue[0])
		}
	}
}

// retentionOrder puts last the tasks that an overloaded member should give up: those whose state a new member has.
// It orders the others by partition, so that a member keeps a part of each subtopology.
func (a *assignor) retentionOrder(tasks []task) []task {
	var first, last []task
	for _, t := range tasks {
		if slices.ContainsFunc(a.copies[t], func(c stateCopy) bool { return len(c.holder.previous) == 0 }) {
			last = append(last, t)
		} else {
			first = append(first, t)
		}
	}
	slices.SortStableFunc(first, func(x, y task) int { return cmp.Compare(x.partition, y.partition) })
	return append(first, last...)
}

func (a *assignor) offerToStateHolders(t task, q *quota) bool {
	for _, c := range a.copies[t] {
		if a.offer(t, c.holder, q) {
			return true
		}
		for _, sibling := range a.processes[c.holder.process] {
			if a.offer(t, sibling, q) {
				return true
			}
		}
	}
	return false
}

func compareLoad(x, y *candidate) int { return cmp.Compare(len(x.next), len(y.next)) }

// leastLoadedFirst orders the members by load. It interleaves processes, so that a few tasks spread over all of them.
func (a *assignor) leastLoadedFirst() []*candidate {
	busier := make(map[*candidate]float64, len(a.members)) // the fraction of its process that is filled before a member
	for _, siblings := range a.processes {
		for i, m := range slices.SortedStableFunc(slices.Values(siblings), func(x, y *candidate) int { return compareLoad(y, x) }) {
			busier[m] = float64(i) / float64(len(siblings))
		}
	}
	return slices.SortedStableFunc(slices.Values(a.members), func(x, y *candidate) int {
		return cmp.Or(compareLoad(x, y), cmp.Compare(busier[x], busier[y]))
	})
}

func (a *assignor) placeStandbys(tasks []task, standbys int) {
	limit := (len(a.placed) + len(tasks)*standbys + len(a.members) - 1) / len(a.members)
	for _, t := range tasks {
		for _, c := range a.copies[t] {
			if len(a.placed[t]) <= standbys && len(c.holder.next) < limit && a.overlap(t, c.holder) == 0 {
				a.place(t, c.holder, standby)
			}
		}
	}
	for _, t := range tasks {
		for len(a.placed[t]) <= standbys {
			a.place(t, a.bestStandby(t), standby)
		}
	}
}

// bestStandby prefers the least overlap, then the least load, then a member that has the task's state.
func (a *assignor) bestStandby(t task) *candidate {
	var best *candidate
	var least int
	consider := func(m *candidate) {
		if overlap := a.overlap(t, m); best == nil || overlap < least || overlap == least && compareLoad(m, best) < 0 {
			best, least = m, overlap
		}
	}
	for _, c := range a.copies[t] {
		consider(c.holder)
	}
	for _, m := range a.members {
		if best == nil || least > 0 || compareLoad(m, best) < 0 {
			consider(m)
		}
	}
	return best
}

// overlap counts the zones that m shares with the replicas placed so far. It is math.MaxInt for a shared process.
func (a *assignor) overlap(t task, m *candidate) (n int) {
	for _, other := range a.placed[t] {
		if other.process == m.process {
			return math.MaxInt
		}
		for i, zone := range m.zones {
			if zone != "" && zone == other.zones[i] {
				n++
			}
		}
	}
	return n
}
