package reassign

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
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
		Assigned: calls.Counts{2: {Replicas: 3, Hidden: 2}},
	}
	if d := PlanDrain(v, nil, []int32{2, 2}); d.Remaining != 3 || d.Hidden != 2 || d.Stuck() {
		t.Errorf("broker 2: %+v", d)
	}
	if d := PlanDrain(v, nil, []int32{1}); d.Remaining != 0 {
		t.Errorf("broker 1: %+v", d)
	}
}

func randomView(rng *rand.Rand) *cluster.View {
	v, brokers := &cluster.View{}, 2+rng.IntN(4)
	for id := range int32(brokers) {
		v.Brokers = append(v.Brokers, cluster.Broker{ID: id, State: cluster.Up, Cordoned: id > 1 && rng.IntN(4) == 0})
	}
	for n := range int32(rng.IntN(300)) {
		p := cluster.Partition{Name: cluster.Name{Topic: "t", Number: n}}
		for _, id := range rng.Perm(brokers)[:1+rng.IntN(min(brokers, 3))] {
			p.Replicas = append(p.Replicas, int32(id))
		}
		p.Leader, p.InSync = p.Replicas[0], p.Replicas
		v.Partitions = append(v.Partitions, p)
	}
	return v
}

func TestDrainEndsAsPreviewed(t *testing.T) {
	for seed := range uint64(50) {
		v, drained := randomView(rand.New(rand.NewPCG(seed, 0))), []int32{0}
		preview := PlanDrain(v, nil, drained)
		d := preview
		for ; len(d.Moves) > 0; d = PlanDrain(v, nil, drained) {
			for _, m := range d.Moves {
				v.Partitions[m.Partition].Replicas = m.To
			}
		}
		if !slices.Equal(d.Left, preview.Staying) || len(preview.All)+len(preview.Staying) != preview.Remaining {
			t.Fatalf("seed %d: of %d replicas, %d were to move and %d to stay, but %d stayed",
				seed, preview.Remaining, len(preview.All), len(preview.Staying), len(d.Left))
		}
		if why := preview.Obstacles(); len(d.Left) > 0 && !strings.HasPrefix(why[0], fmt.Sprint(len(d.Left), " partition")) {
			t.Fatalf("seed %d: %d replicas stayed, and the reasons were %q", seed, len(d.Left), why)
		}
	}
}
