package engine

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A leader admits writes at the rate of its own disk, so one bad volume would hold back a majority that is well. The disk
// probe does not notice a volume that is merely slow, nor a hung one that holds only the write-ahead log:
//
//	admission finds the disk slow ─┬─► a leader whose followers commit without it transfers its leadership
//	a commit round is stalled ─────┘   the heartbeats say so, and the other brokers give none back (rejoining.go)

// slowTicks is how long a disk counts as slow after the last evidence. It is short, because the other brokers then keep
// the partitions, and one of an earlier release would return them regardless.
const slowTicks = returnTicks

// DiskSlow reports whether this broker is giving up leadership because its disk holds back its followers.
func (e *Engine) DiskSlow() bool { return e.disk.slowFor.Load() > 0 }

// LostLeadershipToDisk reports whether this broker is the preferred leader of a partition that it has given up because of
// its disk, and that has not returned.
func (e *Engine) LostLeadershipToDisk() bool {
	return slices.ContainsFunc(e.All(), func(p *Partition) bool {
		r := p.rep.Load()
		return r != nil && r.leftSlowDisk.Load() && !r.lead.Load().Leading
	})
}

// setLeftSlowDisk keeps the mark only for the preferred leader, so that a later reassignment cannot revive it.
// The caller holds mu.
func (r *replicated) setLeftSlowDisk(left bool) {
	r.leftSlowDisk.Store(left && !r.managed && slices.Index(*r.voters.Load(), r.e.self) == 0)
}

// BrokerSlow reports that DeclinesLeadership is true on another broker. Each of its heartbeats repeats that.
func (e *Engine) BrokerSlow(n kafkaproto.NodeID) { e.rejoining.noteSlow(n) }

func (e *Engine) noteSlowDisk() {
	if e.disk.slowFor.Swap(slowTicks) <= 0 {
		e.log.Warn("the disk is much slower than those of the followers; leadership moves to them, " +
			"and returns once this broker keeps up; check the device")
	}
}

// tickSlowDisk leaves a disk that fails its probe to the elections of the other brokers.
func (e *Engine) tickSlowDisk() {
	hung := e.store.Stalled() != "" && !e.disk.stalled.Load()
	e.disk.hung.Store(hung)
	if !hung && e.DiskSlow() {
		e.disk.slowFor.Add(-1)
	}
}

// tickLeftSlowDisk removes the mark of a transfer that has failed, once the disk has recovered. The caller holds mu and leads.
func (r *replicated) tickLeftSlowDisk() {
	if !r.e.disk.hung.Load() && !r.e.DiskSlow() {
		r.leftSlowDisk.Store(false)
	} else if r.leftSlowDisk.Load() {
		r.quiescence.prolong()
	}
}

// trailsCommit reports a commit that this replica has not synced, which proves that a majority works without this disk.
// The caller holds mu and leads.
func (r *replicated) trailsCommit() bool {
	committed := r.g.Commit()
	if !r.e.DiskSlow() { // Volumes that hung together do not recover at the same instant, and a stall is reported for up to a second longer.
		committed = min(committed, r.commits[len(r.commits)-1].index)
	}
	return committed > r.progressOf(r.self).Match
}
