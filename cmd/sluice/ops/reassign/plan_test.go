package reassign

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
)

// grownView has a topic on broker 1, and an empty broker 2.
func grownView(partitions int32) *cluster.View {
	v := &cluster.View{Sluice: true, Balances: true}
	v.Brokers = []cluster.Broker{{ID: 1, State: cluster.Up}, {ID: 2, State: cluster.Up}}
	for n := range partitions {
		name := cluster.Name{Topic: "t", Number: n}
		v.Partitions = append(v.Partitions, cluster.Partition{Name: name, Leader: 1, Replicas: []int32{1}, InSync: []int32{1}})
	}
	return v
}

func TestRebalanceDoesNotWaitForSaturatedDisks(t *testing.T) {
	mentions := func(p Plan) bool { return strings.Contains(strings.Join(p.Held, "\n"), "saturated disk") }
	for _, broker := range []int32{1, 2} {
		v := grownView(100)
		rates := Rates{known: true, report: calls.TrafficReport{Enabled: true, SaturatedMs: map[int32]int64{broker: 1000}}}
		if plan := Next(v, nil, rates, nil); len(plan.Moves) > 0 || !mentions(plan) {
			t.Errorf("disk %d: the controller's plan is %+v", broker, plan)
		}

		plan := Rebalance(v, nil, rates)
		if !mentions(plan) {
			t.Errorf("disk %d: the plan does not say that the controller waits: %q", broker, plan.Held)
		}
		for ; len(plan.Moves) > 0; plan = Rebalance(v, nil, rates) {
			for _, m := range plan.Moves {
				v.Partitions[m.Partition].Replicas = m.To
			}
		}

		if mentions(plan) || slices.ContainsFunc(plan.Before, func(e placement.Evenness) bool { return !e.Within }) {
			t.Errorf("disk %d: the last plan is %+v", broker, plan)
		}
	}
}

func TestUnfinishedReplicaHasNoWrites(t *testing.T) {
	v := grownView(1)
	p := &v.Partitions[0]
	p.Replicas = []int32{2, 1}
	moving := meta.Partition{Replicas: []meta.Replica{{Node: 2, State: meta.ReplicaAdding}, {Node: 1, State: meta.ReplicaRemoving}}}
	new(cluster.NodeView).AddPartition(p, &meta.Topic{Partitions: []meta.Partition{moving}}, 1, calls.ReplicaState{})

	rates := Rates{known: true, report: calls.TrafficReport{Topics: map[string]map[int32]calls.PartitionRates{"t": {0: {100}}}}}
	want := []placement.Traffic{{Broker: 1, Served: 100, Written: 100}, {Broker: 2, ServedAfter: 100, WrittenAfter: 100}}
	if got := Next(v, nil, rates, nil).Traffic; !slices.Equal(got, want) {
		t.Errorf("the traffic is %+v", got)
	}
}
