//go:build synctests

package operations

import (
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

var reportedFault = regexp.MustCompile(`(?m)^(\w*offline(partitions|replica)count [1-9]|sluice_problems.*"error"|kafka_topic_partition_leader\{.* -1).*`)

func TestOpeningPartitionsAreNoFault(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		s.Healthy()
		s.Poll("the start to end", func() bool { return !reportedFault.MatchString(s.GetAll("/metrics")) })
		for _, b := range s.Brokers {
			bubble.SlowSyncFS(b, 200*time.Millisecond)
		}
		bubble.SlowSyncFS(s.Brokers[2], 600*time.Millisecond) // It opens its replicas last.

		admin := kadm.NewClient(s.Connect())
		scrapeDuring := func(change func() error) {
			changed := make(chan error, 1)
			go func() { changed <- change() }()

			for range 30 {
				time.Sleep(70 * time.Millisecond)
				if fault := reportedFault.FindString(s.GetAll("/metrics")); fault != "" {
					t.Fatalf("a scrape shows %s", fault)
				}
			}
			s.Must(<-changed)
		}

		scrapeDuring(func() error {
			_, err := admin.CreateTopic(t.Context(), 6, 3, nil, "orders")
			return err
		})
		time.Sleep(10 * time.Second)
		scrapeDuring(func() error {
			resp, err := admin.CreatePartitions(t.Context(), 6, "orders")
			if err != nil {
				return err
			}
			return resp.Error()
		})
	})
}
