package queues

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A dead broker takes its samples with it, so the others know only a part of the earlier traffic.
func TestRateOfAQueueOmitsTheTimeOfLostSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "offsets.topic.num.partitions=1")
		o.Sluice("topic create t -p 3")
		_, stop := o.read(kgo.ShareGroup("g"))
		defer stop()
		producer := o.Connect(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		produce := func(seconds int) {
			for range seconds {
				for range 30 {
					producer.Produce(o.Context(), &kgo.Record{Topic: "t"}, nil)
				}
				time.Sleep(time.Second)
			}
		}
		produce(70)

		type described struct {
			Coordinator int
			Progress    struct {
				Produced float64 `json:"produced_per_second"`
			}
		}
		victim := site.JSON[described](o.Site, "group describe g").Coordinator % 3
		o.Brokers[victim].Kill()
		produce(35)

		rest := site.Of(t, o.Brokers[(victim+1)%3], o.Brokers[(victim+2)%3])
		if got := site.JSON[described](rest, "group describe g").Progress.Produced; got < 28 || got > 33 {
			t.Errorf("%.1f records per second are produced, want 30", got)
		}
	})
}
