package reassign

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/logdirs"
)

func TestHiddenTopicKeepsABrokerFromLookingEmpty(t *testing.T) {
	v := &cluster.View{Partitions: []cluster.Partition{{Name: cluster.Name{Topic: "public"}}}}
	dirs := []logdirs.Dir{
		{Broker: 1, Replicas: []logdirs.Replica{{Topic: "public"}}},
		{Broker: 2, Replicas: []logdirs.Replica{{Topic: "payroll"}}},
	}
	if err := CheckUnlisted(v, dirs, []int32{1}); err != nil {
		t.Error(err)
	}
	if CheckUnlisted(v, dirs, []int32{2}) == nil {
		t.Error("broker 2 counts as empty")
	}
}
