package reassign

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/ext"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/logdirs"
)

func TestHiddenTopicKeepsABrokerFromLookingEmpty(t *testing.T) {
	v := &cluster.View{Partitions: []cluster.Partition{{Name: cluster.Name{Topic: "public"}}}}
	dirs := []logdirs.Dir{
		{Broker: 1, Replicas: []logdirs.Replica{{Topic: "public"}}},
		{Broker: 2, Replicas: []logdirs.Replica{{Topic: "payroll"}}},
	}
	if err := checkUnlisted(v, dirs, []int32{1}); err != nil {
		t.Error(err)
	}
	if checkUnlisted(v, dirs, []int32{2}) == nil {
		t.Error("broker 2 counts as empty")
	}
}

func TestDrainCountsHiddenReplicas(t *testing.T) {
	v := &cluster.View{
		Brokers:  []cluster.Broker{{ID: 1, State: cluster.Up}, {ID: 2, State: cluster.Fenced}},
		Assigned: ext.Counts{2: {Replicas: 3, Hidden: 2}},
	}
	if d := PlanDrain(v, nil, []int32{2, 2}); d.Remaining != 3 || d.Hidden != 2 || d.Stuck() {
		t.Errorf("broker 2: %+v", d)
	}
	if d := PlanDrain(v, nil, []int32{1}); d.Remaining != 0 {
		t.Errorf("broker 1: %+v", d)
	}
}
