package cluster

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

func TestAdviceToRemoveOnlyAnEmptyBroker(t *testing.T) {
	for name, c := range map[string]struct {
		assigned calls.Counts
		remove   bool
	}{
		"empty":          {assigned: calls.Counts{1: {Replicas: 1}}, remove: true},
		"hidden replica": {assigned: calls.Counts{1: {Replicas: 1}, 2: {Replicas: 1, Hidden: 1}}},
		"not counted":    {},
	} {
		v := View{
			Sluice: true, Controller: 1, Assigned: c.assigned,
			Brokers:    []Broker{{ID: 1, State: Up}, {ID: 2, State: Fenced, Problem: "no such host"}},
			Partitions: []Partition{{Leader: 1, Replicas: []int32{1}, InSync: []int32{1}}},
		}

		advice := strings.Join(v.brokerAdvice(), "\n")
		if strings.Contains(advice, "sluice cluster remove 2") != c.remove {
			t.Errorf("%s: %s", name, advice)
		}
	}
}
