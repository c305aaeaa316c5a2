package assembly

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
)

// spaceNeed is what the unplaced partitions of one problem have in common.
type spaceNeed struct {
	cause placement.Cause
	rack  string
}

func (n spaceNeed) compare(other spaceNeed) int {
	return cmp.Or(cmp.Compare(n.cause, other.cause), cmp.Compare(n.rack, other.rack))
}

// repairProblems names the partitions that the balancer cannot repair, drain or spread over the racks for lack of disk
// space. Only the active controller has any.
func (b *Broker) repairProblems() (all []health.Problem) {
	if b.peers == nil || b.peers.balancer == nil {
		return nil
	}

	byNeed := make(map[spaceNeed][]placement.Unplaced)
	for _, u := range b.peers.balancer.Unplaced() {
		need := spaceNeed{cause: u.Cause, rack: u.Rack}
		byNeed[need] = append(byNeed[need], u)
	}

	for _, need := range slices.SortedFunc(maps.Keys(byNeed), spaceNeed.compare) {
		all = append(all, b.repairProblem(need, byNeed[need]))
	}
	return all
}

func (b *Broker) repairProblem(need spaceNeed, unplaced []placement.Unplaced) health.Problem {
	p := health.Problem{Kind: "repair_lacks_space"}
	space := b.o.Config.Broker().DiskReserve
	for _, u := range unplaced {
		p.Topics = append(p.Topics, fmt.Sprint(u.Topic, "/", u.Partition))
		space += u.Space
	}
	space += space / 20 // for indexes, and because the text is rounded
	add := fmt.Sprintf("add a broker with at least %s free", wording.Bytes(space))

	if need.cause == placement.CauseRack { // The watermarks apply too, so a lower floor may not help.
		p.Text = "replicas share a rack, because another rack has too little disk space for them"
		p.Remedy = add
		if need.rack != "" {
			p.Remedy += fmt.Sprintf(" to rack %q", need.rack)
		}
		return p
	}

	p.Text = "replicas of lost brokers are not rebuilt, because the copies would leave producers too little disk space"
	p.Remedy = "start those brokers, or " + add
	if need.cause == placement.CauseDrain {
		p.Text = "replicas stay on draining brokers, because the copies would leave producers too little disk space"
		p.Remedy = "cancel the drain, or " + add
	}
	if floor := b.o.Config.Broker().Balancer.MinFreePercent; floor > 0 {
		p.Remedy += fmt.Sprintf(", or lower %s from %d", config.MinFreeKey, floor)
	}
	return p
}
