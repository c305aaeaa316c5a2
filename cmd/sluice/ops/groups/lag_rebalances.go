package groups

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// A group rebalances constantly if it has lost a member in manyRemovals rebalances within removalWindow, which spans three
// default poll intervals, or has had manyRebalances within rebalanceWindow. Joins do not count, since a group may grow.
const (
	manyRemovals, removalWindow     = 3, 16 * time.Minute
	manyRebalances, rebalanceWindow = 5, 5 * time.Minute
)

// constantRebalancing returns the zero Cause unless the group keeps rebalancing.
func constantRebalancing(g *Detail, now time.Time) Cause {
	// A group without members has stopped, unless its last member is still processing records.
	if len(g.Rebalances) == 0 || len(g.Members) == 0 && g.Rebalances[0].Cause != "slow_poll" {
		return Cause{}
	}
	var removals, others []*activity.Rebalance
	counted := false // a removal in the same rebalance
	for i := range g.Rebalances {
		r := &g.Rebalances[i]
		age := now.Sub(time.UnixMilli(r.AtMs))
		if r.Removed && !counted && age <= removalWindow {
			removals = append(removals, r)
		}
		// The members of a share group keep working while others come and go.
		if r.Cause != "joined" && !r.Overlaps && age <= rebalanceWindow && g.Type != string(groupadmin.Share) {
			others = append(others, r)
		}
		counted = (counted || r.Removed) && r.Overlaps
	}
	found, window := removals, removalWindow
	if len(removals) < manyRemovals {
		if found, window = others, rebalanceWindow; len(others) < manyRebalances {
			return Cause{}
		}
	}
	last := found[0]
	text := fmt.Sprintf("The group has rebalanced at least %d times in %.0f minutes. Last cause: ", len(found), window.Minutes())
	if member := last.Member(); member != "" {
		text += member + ": "
	}
	if text += last.Explanation + "."; last.Remedy != "" {
		text += " To do: " + last.Remedy + "."
	}
	return Cause{"rebalancing", text}
}
