//go:build synctests

package overload

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestMirrorDoesNotStallOthers(t *testing.T) {
	for name, c := range map[string]struct {
		partitions int
		distance   time.Duration
	}{
		"1 partition":            {partitions: 1},
		"3 partitions":           {partitions: 3},
		"12 partitions":          {partitions: 12},
		"1 partition far away":   {partitions: 1, distance: 60 * time.Millisecond},
		"3 partitions far away":  {partitions: 3, distance: 60 * time.Millisecond},
		"12 partitions far away": {partitions: 12, distance: 60 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const length = 6 * time.Second
				backlog := lasting(length, 1, -1, 1<<20)
				source := site.Start(t, 1)
				source.Sluice(fmt.Sprint("topic create bulk -p ", c.partitions))
				source.Must(backlog.Run(t.Context(), source.Seeds(), "bulk"))

				r := startEmpty(t, 1)
				bubble.SetDistances(bubble.Distances{Brokers: c.distance})
				took := r.besideApplication(func() {
					r.Sluice("mirror create standby --from " + source.Servers())
					r.Await(`come from mirror standby.*: bulk`, "cluster health")
					r.awaitStored("bulk", backlog.Records())
				})

				t.Logf("the copy took %v", took)
				if took > 2*length {
					t.Errorf("the copy took %v, and the disk needs %v", took, length)
				}
			})
		})
	}
}

// TestDeadLettersTakeTurns has letters that are too large for a light writer.
func TestDeadLettersTakeTurns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, 3)
		r.Sluice("queue create work -p 1")
		jobs := overload.Load{Clients: 1, Acks: -1, BatchBytes: 1 << 20, RecordBytes: 200_000, Bytes: 2_000_000}
		r.Must(jobs.Run(t.Context(), r.Seeds(), "work"))

		load := lasting(5*time.Second, 4, -1, 1<<20)
		await := r.begin(load)
		worker := r.Connect(kgo.ConsumeTopics("work"), kgo.ShareGroup("work"))
		for left := int(jobs.Records()); left > 0; {
			fetches := worker.PollFetches(t.Context())
			r.Must(fetches.Err())
			left -= fetches.NumRecords()
			worker.MarkAcks(kgo.AckReject)
			r.Must(worker.FlushAcks(t.Context()))
		}

		r.awaitStored("dlq.work", jobs.Records())
		if stored, err := overload.Stored(t.Context(), r.admin, "bulk"); err != nil || stored == load.Records() {
			t.Errorf("the dead letters have waited for the end of the load (error %v)", err)
		}
		await()
	})
}
