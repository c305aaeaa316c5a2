package consumer

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
)

// assignor returns the enabled assignor that most members ask for, or the default.
func (g *group) assignor() string {
	return slices.MaxFunc(g.settings().Assignors, func(a, b string) int { return g.assignorVotes[a] - g.assignorVotes[b] })
}

// update records changed metadata and reports whether the change requires a new target assignment.
func (g *group) update(mb *member, next metadata) bool {
	if next.equal(&mb.metadata) {
		return false
	}
	assignor, resubscribed := g.assignor(), !next.sameSubscription(&mb.metadata)
	g.writeMetadata(mb, next)
	g.deleteUnusedRegexes()
	return resubscribed || assignor != g.assignor()
}

// updateTarget computes the target assignment if it is stale and at least interval old.
func (g *group) updateTarget(interval time.Duration) {
	if !g.Due(interval) {
		return
	}
	members := make([]assign.Member, 0, len(g.members))
	for _, mb := range g.members {
		members = append(members, assign.Member{ID: mb.id, Instance: mb.instance, Topics: g.subscription(mb)})
	}
	g.Assign(assignors[g.assignor()], members)
}

// reconcile moves a member one step towards its target and reports whether its assigned partitions changed.
func (g *group) reconcile(mb *member, owned ownership) bool {
	if mb.state == stable && mb.epoch == g.Epoch || owned.mayOwnAny(mb.revoking) {
		return false
	}
	target := g.SubscribedTarget(mb.id, g.subscription(mb))
	next := assignment{epoch: mb.epoch, previousEpoch: mb.previousEpoch, assignedAt: mb.assignedAt}
	if lost := mb.assigned.Minus(target); owned.mayOwnAny(lost) {
		next.state, next.assigned, next.revoking = unrevoked, mb.assigned.Minus(lost), lost
		g.machine.env.After(&mb.rebalance, mb.rebalanceTimeout)
	} else {
		if next.assigned = g.available(mb, target); len(next.assigned) < len(target) {
			next.state = unreleased
		}
		if mb.epoch != g.TargetEpoch {
			next.epoch, next.previousEpoch = g.TargetEpoch, mb.epoch
		}
		g.machine.env.Timers.Cancel(&mb.rebalance)
	}
	changed := !slices.Equal(next.assigned, mb.assigned)
	if changed || next.epoch != mb.epoch || next.state != mb.state {
		g.writeAssignment(mb, next)
	}
	return changed
}

// available returns the partitions of a target that no other member owns.
func (g *group) available(mb *member, target assign.Set) assign.Set {
	return target.Filter(func(p assign.Partition) bool {
		_, own := mb.assignedAt[p]
		return own || g.owners[p] == 0
	})
}
