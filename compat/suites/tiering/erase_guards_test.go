package tiering

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const quickErasure = " -c cleanup.policy=compact -c file.delete.delay.ms=0 -c max.compaction.lag.ms="

func TestErasureCheckRejectsTheWrongBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "sluice.balancer.enable=false")
		s.Sluice("topic create people -p 1 -r 1" + quickErasure + "3000")
		s.Sluice("partition move people/0 --to 1 --wait")
		s.Expect(0, "no value", "topic erase people ada --check")
		s.Brokers[2].Override("advertised.listeners=PLAINTEXT://" + s.Brokers[1].Address())
		s.Stop(3)
		s.Start(3)
		time.Sleep(10 * time.Second)
		s.Expect(6, `broker +[\d,]*3 +unknown`, "topic erase people ada --check")
	})
}

func TestErasureWaitsForLaterWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "log.cleaner.backoff.ms=500")
		for topic, partition := range map[string]string{"cleared": "1", "added": "2"} {
			s.Sluice("topic create " + topic + " -p 2" + quickErasure + "20000")
			s.Sluice("produce "+topic+" -K: -p 0", "ada:first")
			result := make(chan site.Result, 1)
			go func() { result <- s.Try("topic erase " + topic + " ada --yes --wait --timeout 110s") }()
			time.Sleep(5 * time.Second)
			s.Sluice("topic add-partitions " + topic + " --total 3 --force")
			s.Sluice("produce "+topic+" -K: -p "+partition, "ada:again")
			if r := <-result; r.Status != 1 || !strings.Contains(r.Stdout, "never: no tombstone") {
				t.Errorf("a value was written to the %s partition during the wait: %+v", topic, r)
			}
		}
	})
}

func TestErasureOfValuesThatNoConsumerSees(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "log.cleaner.backoff.ms=500", "transaction.state.log.num.partitions=1")
		s.Sluice("topic create people -p 1" + quickErasure + "3000 -c cleanup.policy=compact,delete")
		s.Sluice("produce people -K:", "ada:trimmed", "bob:stays")
		s.Sluice("topic trim people -p 0 --to 1 --yes")
		s.Expect(1, "never: no tombstone", "topic erase people ada --check --wait")

		writer := s.Connect(kgo.TransactionalID("writer"))
		s.Must(writer.BeginTransaction())
		s.Must(writer.ProduceSync(t.Context(), &kgo.Record{Topic: "people", Key: []byte("eve"), Value: []byte("open")}).FirstErr())
		s.Expect(1, `(?s)wrote 2 tombstones.*an open transaction`, "topic erase people ada eve --yes --wait --timeout 5s")
		s.Must(writer.EndTransaction(t.Context(), kgo.TryCommit))
		s.Expect(0, "no value of 2 keys", "topic erase people ada eve --check --wait --timeout 110s")
	})
}

func TestErasureCheckPassesOnABusyTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "log.cleaner.backoff.ms=500")
		s.Sluice("topic create people -p 2" + quickErasure + "3000")
		result := make(chan site.Result, 1)
		for i := 0; len(result) == 0; i++ {
			s.Sluice("produce people -K:", "bob:1", "bob:2", "carol:1", "carol:2", "dan:1", "dan:2")
			if time.Sleep(2 * time.Second); i == 10 {
				go func() { result <- s.Try("topic erase people ada --check --timeout 110s") }()
			}
		}
		if r := <-result; r.Status != 0 || !strings.Contains(r.Stderr, "waiting") {
			t.Errorf("the check should wait for the write-ahead log, and pass: %+v", r)
		}
	})
}
