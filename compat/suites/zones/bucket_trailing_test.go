//go:build synctests

package zones

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// With two replicas in the leader's rack, the third trails every commit by the time of the bucket.
func TestTrailingFollowerServesItsRack(t *testing.T) {
	inCloudRacks(t, "112", func(c cloud) {
		c.Sluice("topic create t -p 3 -c cleanup.policy=compact -c sluice.leader.racks=zone-1 -c " + throughBucket)
		s := c.stream("t", 4<<10, false)
		c.Poll("the bucket's first records", func() bool { return c.sum(viaBucket) > 0 })
		time.Sleep(2 * time.Second)

		read := c.tail("t", "zone-2", 100)
		if crossed := c.sum(`sluice_cross_rack_bytes_total{rack="zone-2",traffic="consumer"`); crossed == 0 || crossed > read/20 {
			c.T.Errorf("%.0f bytes crossed racks for a consumer that has read %.0f, want only its redirections", crossed, read)
		}

		c.Sluice("topic erase t nobody --check")
		s.verify()

		// No later commit wakes this fetch.
		idle := kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().AtEnd().Relative(-1)}})
		producer := c.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for range 2 {
			c.Must(producer.ProduceSync(c.T.Context(), &kgo.Record{Topic: "t", Key: []byte("burst")}).FirstErr())
		}
		began := time.Now()
		c.Must(c.Connect(idle, kgo.Rack("zone-2"), kgo.FetchMaxWait(10*time.Second)).PollFetches(c.T.Context()).Err())
		if took := time.Since(began); took > 2*time.Second {
			c.T.Errorf("the last record of a burst took %v", took)
		}
	})
}

// tail consumes at least n new records from a rack, and returns the bytes of their values.
func (c cloud) tail(topic, rack string, n int) (bytes float64) {
	ctx, cancel := context.WithTimeout(c.T.Context(), site.Patience)
	defer cancel()
	client := c.Connect(kgo.ConsumeTopics(topic), kgo.Rack(rack), kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()))
	defer client.Close()

	for n > 0 {
		fetches := client.PollFetches(ctx)
		c.Must(fetches.Err())
		n -= fetches.NumRecords()
		fetches.EachRecord(func(r *kgo.Record) { bytes += float64(len(r.Value)) })
	}
	return bytes
}

func TestLostFollowerIsNoFaultOfTheStore(t *testing.T) {
	inCloud(t, func(c cloud) {
		c.Sluice("topic create t -p 3 -c sluice.leader.racks=zone-1 -c " + throughBucket)
		c.stream("t", 100, false)
		c.Poll("the bucket's first records", func() bool { return c.sum(viaBucket) > 0 })

		c.Brokers[2].Kill()
		time.Sleep(3 * time.Second)
		const fallbacks = "sluice_replication_bucket_fallbacks_total"
		if peer, all := c.sum(fallbacks+`{reason="peer"}`), c.sum(fallbacks); peer == 0 || peer != all {
			c.T.Errorf("%.0f of %.0f fallbacks have the reason peer", peer, all)
		}
	})
}
