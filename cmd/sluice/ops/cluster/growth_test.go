package cluster

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

func TestGrowingTopicsNeedNoCommand(t *testing.T) {
	v := &View{Sluice: true, Brokers: []Broker{{ID: 1, State: Up}, {ID: 2, State: Up}, {ID: 3, State: Up}}}
	for _, name := range []Name{{"early", 0}, {"early", 1}, {"single", 0}} {
		v.Partitions = append(v.Partitions, Partition{
			Name: name, Leader: 1, Replicas: []int32{1}, InSync: []int32{1}, minISR: 1, state: calls.ReplicaState{Grows: name.Topic == "early"},
		})
	}

	warnings := v.warnings()
	if len(warnings) != 2 {
		t.Fatalf("got %+v", warnings)
	}
	for _, w := range warnings {
		grows := strings.Contains(w.Text, "(early)")
		if strings.HasSuffix(w.Text, "(2 partitions to go)") != grows || strings.Contains(w.Text, "set-replicas") == grows {
			t.Errorf("got %q", w.Text)
		}
	}
}
