package engine

import (
	"maps"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

const (
	// lateTicks is how long beyond its round trip a follower may take to acknowledge an entry.
	lateTicks = 3
	// rejoinTicks is how long a broker that has come back must go without a late acknowledgement.
	rejoinTicks = 10
	// maxRejoinTicks ends the wait for a broker that stays slow. It is Kafka's leader.imbalance.check.interval.seconds.
	maxRejoinTicks = 3000
	// slowRejoinTicks replaces both for a broker whose disk was slow.
	slowRejoinTicks = 600
)

// rejoining is the brokers that have come back and may still be catching up, and those that have reported a slow disk.
// Leadership does not return to them automatically.
// A transfer blocks writes for several syncs of its target, and those wait behind the backlogs of all other partitions.
// Clients that meanwhile find no leader back off for seconds.
type rejoining struct {
	mu  sync.Mutex
	all []*rejoin
}

type rejoin struct {
	node kafkaproto.NodeID
	age  int // in ticks
	calm int // the ticks since it was last late
	slow bool
	held map[*replicated]struct{}
}

// tick reports whether the broker has rejoined.
func (x *rejoin) tick() bool {
	x.age++
	x.calm++

	if x.slow {
		return x.calm >= slowRejoinTicks
	}
	return x.calm >= rejoinTicks || x.age >= maxRejoinTicks
}

func (j *rejoining) indexLocked(n kafkaproto.NodeID) int {
	return slices.IndexFunc(j.all, func(x *rejoin) bool { return x.node == n })
}

func (j *rejoining) begin(n kafkaproto.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.beginLocked(n)
}

func (j *rejoining) noteSlow(n kafkaproto.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.beginLocked(n).slow = true
}

// isSlow reports whether a broker's heartbeats have declined leadership lately.
func (j *rejoining) isSlow(n kafkaproto.NodeID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	i := j.indexLocked(n)
	return i >= 0 && j.all[i].slow
}

// forgetSlow leaves a broker the short wait of one that has come back. If its disk is slow, its next heartbeat says so.
func (j *rejoining) forgetSlow(n kafkaproto.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if i := j.indexLocked(n); i >= 0 {
		j.all[i].slow = false
	}
}

func (j *rejoining) beginLocked(n kafkaproto.NodeID) *rejoin {
	if i := j.indexLocked(n); i >= 0 {
		j.all[i].age, j.all[i].calm = 0, 0
		return j.all[i]
	}

	x := &rejoin{node: n, held: make(map[*replicated]struct{})}
	j.all = append(j.all, x)
	return x
}

// hasReturned reports whether a broker is rejoining only because it has come back.
func (j *rejoining) hasReturned() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.all, func(x *rejoin) bool { return !x.slow })
}

// holds reports whether a group must keep its leadership from a broker. If so, tick returns the group when that changes.
func (j *rejoining) holds(n kafkaproto.NodeID, r *replicated) bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	i := j.indexLocked(n)
	if i >= 0 {
		j.all[i].held[r] = struct{}{}
	}
	return i >= 0
}

// noteLate takes the ticks for which an acknowledgement has been awaited. It allows a broker that was slow the time of
// the slowest sync, because under a full load an equal disk can trail by a commit round permanently. A slower one falls
// further and further behind.
func (j *rejoining) noteLate(n kafkaproto.NodeID, waited int) {
	j.mu.Lock()
	defer j.mu.Unlock()

	i := j.indexLocked(n)
	if i >= 0 && (!j.all[i].slow || waited >= ticksOf(slowestSync)) {
		j.all[i].calm = 0
	}
}

// tick returns the groups that were held for the brokers that have now rejoined.
func (j *rejoining) tick() (released []*replicated) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.all = slices.DeleteFunc(j.all, func(x *rejoin) bool {
		if !x.tick() {
			return false
		}

		released = slices.AppendSeq(released, maps.Keys(x.held))
		return true
	})
	return released
}

// tickRejoining wakes the released groups, which may have become quiescent. The simulator needs a fixed order.
func (e *Engine) tickRejoining() {
	released := e.rejoining.tick()
	slices.SortFunc(released, func(a, b *replicated) int { return byName(a.p.tp, b.p.tp) })

	for _, r := range released {
		if e.group(r.p.id) == r {
			r.do(func(*group.Group) {})
		}
	}
}

// isLate reports whether a voter is slower than the majority, by enough to delay a transfer. The caller holds mu and leads.
func (r *replicated) isLate(id uint64, p *group.Progress) bool {
	f := r.followers.get(id)
	waited := r.ticks - f.goal.tick
	if waited < lateTicks || !p.Replicating || p.Learner || f.unfit {
		return false
	}
	return waited >= lateTicks+ticksOf(r.e.distances.of(r.nodes[id])) && p.Match < r.dueFrom(id)
}
