package sim

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// pairSeeds is the first seed of the worlds in which most partitions have two replicas.
const pairSeeds = 1 << 48

func (w *World) hasPairs() bool { return w.seed/pairSeeds == 1 }

// failPairs fails the replicas of a two-replica partition in turn, and requires failover each time. Between two failures
// it waits only until the metadata lists both replicas as eligible, which is the earliest moment at which that is promised.
func (w *World) failPairs() {
	mood := w.mood
	defer func() { w.mood = mood }()
	w.mood = Mood{Name: mood.Name, Produce: 300, Sync: 1000, Upkeep: 50, Again: -1000} // no setting changes
	at := slices.IndexFunc(w.userParts(), func(p *Part) bool { return len(p.first) == 2 && p.minInSync <= 1 })
	if at < 0 {
		return
	}
	p := w.parts[at]
	for range 2 {
		w.steps(w.rng.IntN(10))
		i := w.rng.IntN(2)
		victim, survivor := w.broker(p.first[i]), w.broker(p.first[1-i])
		switch w.rng.IntN(3) {
		case 0:
			victim.crash(vfs.KillCrash)
		case 1:
			victim.crash(vfs.PowerCrash)
		default:
			w.isolate(victim)
			victim.frozen = w.chance(500)
		}
		ep := survivor.engine.ByID(p.id)
		end := max(ep.LogEnd(), w.check.high[p.id])
		w.stepUntil("commit on the survivor", func() bool { return len(ep.Members().Voters) == 1 && ep.HighWatermark() > end })
		victim.frozen = false
		w.joinAll()
		w.restart()
		w.stepUntil("return to two eligible replicas", func() bool { return w.singleCopy(p) == "" })
	}
}

// stepUntil runs the world with its clients for at most about ten seconds.
func (w *World) stepUntil(what string, done func() bool) {
	for range 1000 {
		if w.Step(); done() {
			return
		}
	}
	w.fail("failover", "no %s\n%s", what, w.state())
}

// eligible returns the replicas of a partition that the newest metadata would let continue alone.
func (w *World) eligible(p *Part) (replicas []meta.Replica, isPair bool) {
	t := w.newest.Topic(p.tp.Topic)
	if t == nil {
		return nil, false
	}
	e, isPair := w.newest.Eligibility(t, 0)
	return slices.DeleteFunc(slices.Clone(t.Partitions[0].Replicas), func(r meta.Replica) bool {
		return !slices.Contains(e.Replicas, r.ID)
	}), isPair
}

// singleCopy describes a two-replica partition that does not tolerate the loss of either replica, or returns "".
func (w *World) singleCopy(p *Part) string {
	if replicas, isPair := w.eligible(p); isPair && len(replicas) < 2 {
		return fmt.Sprintf("%s has the eligible replicas %v", p.tp, replicas)
	}
	return ""
}

// onEligible checks that an acknowledged record is on the disk of every eligible replica.
func (c *checker) onEligible(p *Part, at kafkaproto.Offset, value string) {
	replicas, isPair := c.w.eligible(p)
	if _, settled := c.w.on(p); !isPair || !settled {
		return
	}
	if len(replicas) == 1 {
		c.w.Stats.SingleCopy++
	}
	for _, r := range replicas {
		// After a reassignment the list may be stale, and the replica's own log is what stops it from claiming.
		if !p.reassigned && !c.w.broker(r.Node).keeps(p, at, value) {
			c.w.fail("eligible", "%s: offset %d is acknowledged, but eligible broker %d lacks it", p.tp, at, r.Node)
		}
	}
}
