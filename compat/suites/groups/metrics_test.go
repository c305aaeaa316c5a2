package groups

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestManyOffsetsLeaveTheSumsAndTheOldestLag(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "sluice.metrics.group.offsets=3", "offsets.topic.num.partitions=1")
		s.Sluice("topic create t -p 3")
		s.Sluice("produce t -p 1", "a", "b")
		time.Sleep(time.Second)
		want := func(counts map[string]int) {
			t.Helper()
			metrics := s.GetAll("/metrics")
			for text, n := range counts {
				if got := strings.Count(metrics, "\n"+text); got != n {
					t.Errorf("%d series begin with %s, want %d", got, text, n)
				}
			}
		}

		s.Sluice("group seek a --topic t --to start")
		want(map[string]int{"kafka_consumergroup_lag{": 3, "kafka_consumergroup_lag_seconds{": 3, "sluice_metrics_offsets_left_out 0": 3})

		s.Sluice("group seek b --topic t --to start")
		want(map[string]int{
			"kafka_consumergroup_lag{": 0, "kafka_consumergroup_current_offset{": 0, "kafka_consumergroup_lag_seconds{": 2,
			`kafka_consumergroup_lag_seconds{consumergroup="a",partition="1"`: 1, `kafka_consumergroup_lag_sum{consumergroup="b",topic="t"} 2`: 1,
			"sluice_metrics_offsets_left_out 1": 1,
		})
	})
}
