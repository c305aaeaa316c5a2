package api

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// sessionClients are three consumers that compete for the two slots of a cache.
type sessionClients struct {
	cache       sessionCache
	ids, epochs [3]int32
}

func (c *sessionClients) request(consumer int, epoch, partition int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionID, req.SessionEpoch = 18, c.ids[consumer], epoch
	req.Topics = []kmsg.FetchRequestTopic{{Partitions: []kmsg.FetchRequestTopicPartition{{Partition: partition, FetchOffset: int64(epoch)}}}}
	return req
}

// fetch sends a consumer's next request and describes what is read for it.
func (c *sessionClients) fetch(consumer int, partition int32, now time.Time) string {
	fc, err := c.cache.begin(c.request(consumer, c.epochs[consumer], partition), now, 2)
	if err != nil || fc.id == 0 {
		c.ids[consumer], c.epochs[consumer] = 0, 0
		return fmt.Sprint("no session, failed: ", err != nil)
	}

	c.ids[consumer] = fc.id
	c.epochs[consumer]++
	outcome := fmt.Sprint(fc.full)
	for _, p := range fc.parts {
		outcome += fmt.Sprintf(" %d@%d", p.partition, p.offset)
	}
	return outcome
}

// TestStaleFetchesChangeNothing sends requests with a wrong session epoch to one of two caches.
func TestStaleFetchesChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var quiet, disturbed sessionClients
		var now time.Time
		draw := func(t *rapid.T) (consumer int, partition int32) {
			now = now.Add(rapid.SampledFrom([]time.Duration{time.Second, evictAfter / 2}).Draw(t, "pause"))
			return rapid.IntRange(0, 2).Draw(t, "consumer"), rapid.Int32Range(0, 3).Draw(t, "partition")
		}

		t.Repeat(map[string]func(*rapid.T){
			"fetch": func(t *rapid.T) {
				consumer, partition := draw(t)
				if got, want := disturbed.fetch(consumer, partition, now), quiet.fetch(consumer, partition, now); got != want {
					t.Fatalf("got %q; without stale requests %q", got, want)
				}
			},
			"stale": func(t *rapid.T) {
				consumer, partition := draw(t)
				epoch := rapid.Int32Range(1, 5).Draw(t, "epoch")
				if epoch == disturbed.epochs[consumer] {
					return
				}

				req := disturbed.request(consumer, epoch, partition)
				req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Partitions: []int32{0, 1}}}
				if _, err := disturbed.cache.begin(req, now, 2); err == nil {
					t.Fatalf("epoch %d was accepted instead of %d", epoch, disturbed.epochs[consumer])
				}
			},
		})
	})
}
