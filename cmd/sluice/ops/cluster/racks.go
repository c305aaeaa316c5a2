package cluster

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Candidates returns the brokers as the balancer sees them, as if some more were draining.
func (v *View) Candidates(draining ...int32) (all []placement.Broker) {
	for _, b := range v.Brokers {
		all = append(all, placement.Broker{
			ID: kafkaproto.NodeID(b.ID), Rack: b.Rack, Fenced: b.State != Up,
			Draining: b.Draining || slices.Contains(draining, b.ID), Cordoned: b.Cordoned, Disk: b.Disk(),
		})
	}
	return all
}

// MinFree returns the share of a disk that a repair leaves free. It is 0 for Apache Kafka.
func (v *View) MinFree() (share float64) {
	for _, b := range v.Brokers {
		percent, err := strconv.Atoi(b.settings[config.MinFreeKey])
		if err == nil && b.ID == v.Controller {
			return float64(percent) / 100
		}
		if err == nil {
			share = max(share, float64(percent)/100)
		}
	}
	return share
}

// nameFullRacks corrects the advice to rebalance where a rack of sluice.leader.racks has no space for the replicas. The
// broker that gives the advice does not know the other disks.
func (v *View) nameFullRacks(problems []health.Problem) {
	for i, p := range problems {
		if p.Kind != "leader_racks_unmet" || v.Balances {
			continue
		}
		if rack, found := v.fullRack(p.Topics); found {
			problems[i].Remedy = fmt.Sprintf("rack %q is low on disk space: add a broker or disk space there, then %s", rack, p.Remedy)
		}
	}
}

// fullRack returns a listed rack that one of the named partitions lacks only because of disk space.
func (v *View) fullRack(partitions []string) (rack string, found bool) {
	check := placement.NewRackCheck(v.Candidates())
	sorted := slices.Sorted(slices.Values(partitions))
	for _, p := range v.Partitions {
		if _, named := slices.BinarySearch(sorted, p.String()); !named {
			continue
		}

		var replicas []kafkaproto.NodeID
		for _, id := range p.Target() {
			replicas = append(replicas, kafkaproto.NodeID(id))
		}
		if rack, found = check.FullRack(p.LeaderRacks, replicas); found {
			break
		}
	}
	return rack, found
}
