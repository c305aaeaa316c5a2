package tiering

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// A backfill stays for the retention, through a kill, a move to another broker and a late upload.
func TestBackfillStaysForTheRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const retention = 40 * time.Second
		r := start(t, 3, "sluice.balancer.enable=false")
		topics := []string{"replicated", "moved", "tiered"}
		r.Sluice("topic create replicated tiered -p 1 -r 3 -c retention.ms=40s -c segment.ms=1s")
		r.Sluice("topic create moved -p 1 -r 1 -c retention.ms=40s -c segment.ms=1s")
		r.Sluice("partition move moved/0 --to 1 --wait")

		began := time.Now()
		line := fmt.Sprintf("{\"value\":\"old\",\"timestamp_ms\":%d}\n", began.AddDate(0, -1, 0).UnixMilli())
		for _, topic := range topics {
			r.Sluice("produce -J "+topic, strings.Repeat(line, 3))
		}
		written := time.Now()

		time.Sleep(15 * time.Second)
		r.Sluice("partition move moved/0 --to 2 --wait")
		moved := time.Now()
		r.Sluice("topic alter tiered -c remote.storage.enable=true -c local.retention.ms=30s")
		r.awaitEvicted("tiered")
		r.killAll()
		r.Start()
		r.Healthy()

		time.Sleep(time.Until(began.Add(retention - 3*time.Second)))
		for _, topic := range topics {
			r.Expect(0, "^(old\n){3}$", "consume -o start -e -q "+topic)
		}
		time.Sleep(time.Until(written.Add(retention + 5*time.Second)))
		r.Expect(0, "^$", "consume -o start -e -q replicated tiered")

		// A small log is copied entry by entry, which the new replica dates by their arrival.
		time.Sleep(time.Until(moved.Add(retention + 5*time.Second)))
		r.Expect(0, "^$", "consume -o start -e -q moved")
	})
}

// Retention keeps a backfill, but an erased value in it must go by its deadline, while the backfill continues.
func TestErasureDeadlineBesideABackfill(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lag, deleteDelay, slack = 10 * time.Second, 2 * time.Second, 8 * time.Second
		r := start(t, 3, "log.cleaner.backoff.ms=500")
		settings := fmt.Sprintf(" -p 1 -c cleanup.policy=compact,delete -c max.compaction.lag.ms=%s -c file.delete.delay.ms=%s", lag, deleteDelay)
		r.Sluice("topic create local" + settings)
		r.Sluice("topic create tiered -c remote.storage.enable=true" + settings)
		r.Healthy()

		topics := []string{"local", "tiered"}
		producer := r.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
		backfill := func(key, value string) {
			for _, topic := range topics {
				record := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: time.Now().AddDate(0, -1, 0)}
				r.Must(producer.ProduceSync(t.Context(), record).FirstErr())
			}
		}
		backfill("ada", "secret")
		backfill("bob", "stays")
		r.Poll("the upload", func() bool {
			return slices.ContainsFunc(r.filesWith("secret"), func(name string) bool { return strings.HasPrefix(name, r.dir) })
		})

		for _, topic := range topics {
			r.Sluice("topic erase " + topic + " ada --yes")
		}
		for deadline := time.Now().Add(lag + deleteDelay + slack); time.Now().Before(deadline); time.Sleep(time.Second) {
			backfill("carol", "later")
		}

		for _, topic := range topics {
			r.Expect(0, "no value", "topic erase "+topic+" ada --check")
			r.Expect(0, "stays", "get "+topic+" bob")
		}
		if left := r.filesWith("secret"); len(left) > 0 {
			t.Errorf("the value is still in %v", left)
		}
	})
}
