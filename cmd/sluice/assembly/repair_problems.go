package assembly

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
)

// repairProblems names the partitions that the balancer cannot repair or drain for lack of disk space. Only the active
// controller has any.
func (b *Broker) repairProblems() (all []host.Problem) {
	if b.peers == nil || b.peers.balancer == nil {
		return nil
	}

	unplaced, floor := b.peers.balancer.Unplaced(), b.o.Config.Broker().Balancer.MinFreePercent
	for _, cause := range []placement.Cause{placement.CauseLost, placement.CauseDrain} {
		p := host.Problem{Kind: "repair_lacks_space"}
		var space int64
		for _, u := range unplaced {
			if u.Cause == cause {
				p.Topics = append(p.Topics, fmt.Sprint(u.Topic, "/", u.Partition))
				space += u.Space
			}
		}
		if len(p.Topics) == 0 {
			continue
		}

		p.Text = "replicas of lost brokers are not rebuilt, because the copies would leave producers too little disk space"
		p.Remedy = "start those brokers"
		if cause == placement.CauseDrain {
			p.Text = "replicas stay on draining brokers, because the copies would leave producers too little disk space"
			p.Remedy = "cancel the drain"
		}

		space += b.o.Config.Broker().DiskReserve
		space += space / 20 // for indexes, and because the text is rounded
		p.Remedy += fmt.Sprintf(", or add a broker with at least %s free", wording.Bytes(space))
		if floor > 0 {
			p.Remedy += fmt.Sprintf(", or lower %s from %d", config.MinFreeKey, floor)
		}
		all = append(all, p)
	}
	return all
}
