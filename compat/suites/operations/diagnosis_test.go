package operations

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// everySecond repeats a step until the result is called.
func everySecond(t *testing.T, step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			step(ctx)
			time.Sleep(time.Second)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// trickle writes records of a size to partition 0 of a topic every second.
func (s *rig) trickle(t *testing.T, topic string, records, size int) (stop func()) {
	producer := s.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	return everySecond(t, func(ctx context.Context) {
		var batch []*kgo.Record
		for range records {
			batch = append(batch, &kgo.Record{Topic: topic, Value: make([]byte, size)})
			_, _ = rand.Read(batch[len(batch)-1].Value)
		}
		if err := producer.ProduceSync(ctx, batch...).FirstErr(); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	})
}

func TestLagNamesTheQuotaOrThePartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Sluice("topic create t -p 3")
		s.Sluice("quota set client-id=limited consumer_byte_rate=1000")
		s.Sluice("quota set client-id=slow consumer_byte_rate=100MB")
		defer s.trickle(t, "t", 50, 100)()
		for name, perPoll := range map[string]int{"limited": 1000, "slow": 5} {
			consumer := s.Connect(kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"))
			defer everySecond(t, func(ctx context.Context) { consumer.PollRecords(ctx, perPoll) })()
		}

		time.Sleep(70 * time.Second)
		s.Expect(0, `cause: Slow\..* The quota consumer_byte_rate of client-id=limited \(1.0 kB/s per broker\) throttles limited@`, "group describe limited")
		s.Expect(0, `cause: Slow\. It consumes \S+ while \S+ are produced\. Partition t/0 has 100 % of the lag`, "group describe slow")
		s.Responds(s.Brokers[1].HTTP(), "/api/v1/groups/limited", http.StatusOK, `"slow"`)

		s.Sluice("quota delete client-id=limited -y")
		time.Sleep(25 * time.Second)
		if out := s.Sluice("group describe limited"); strings.Contains(out, "quota") {
			t.Errorf("a deleted quota is named:\n%s", out)
		}
	})
}

func TestLagHidesTheRuleOfAQuotaWithoutDescribeConfigs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		address := cluster.FreeAddress(t)
		s := emptySite(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true", "sluice.http.allow.anonymous=true", "sluice.http.listeners="+address)
		s.Sluice("topic create t -p 1")
		s.Sluice("quota set client-id=limited consumer_byte_rate=1000")
		defer s.trickle(t, "t", 50, 100)()
		consumer := s.Connect(kgo.ClientID("limited"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		defer everySecond(t, func(ctx context.Context) { consumer.PollFetches(ctx) })()
		time.Sleep(70 * time.Second)

		shows := func(text string) {
			s.Expect(0, text, "group describe g")
			s.Responds(address, "/api/v1/groups/g", http.StatusOK, text)
			s.Responds(address, "/groups/detail?name=g", http.StatusOK, text)
		}
		shows("quota consumer_byte_rate of client-id=limited")
		s.Sluice("acl create --principal ANONYMOUS --cluster --operation describe,alter")
		shows("quota consumer_byte_rate throttles")
	})
}

func TestWaitDoesNotReportAMoveThatDidNotStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1")
		s.placeTopic("u", "1")
		s.Sluice("config set broker leader.replication.throttled.rate=1000")
		defer s.trickle(t, "t", 1, 50_000)()
		time.Sleep(5 * time.Second)
		s.Sluice("partition move t/0 --to 2")
		time.Sleep(5 * time.Second)

		s.Brokers[1].Kill()
		s.Brokers[2].Kill()
		s.Expect(0, `in progress: t/0: 1 -> 2, \S+ kB of`, "cluster status")
		if out := s.Expect(6, "", "partition move u/0 --to 3 --wait --timeout 8s"); strings.Contains(out, "continues") {
			t.Errorf("the controller has no quorum, but:\n%s", out)
		}
	})
}

func TestReassignmentThatCannotCatchUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1")
		s.Sluice("config set broker leader.replication.throttled.rate=10000")
		defer s.trickle(t, "t", 1, 50_000)()
		time.Sleep(5 * time.Second)
		s.Sluice("partition move t/0 --to 2")
		time.Sleep(45 * time.Second)

		cleared := s.Problem("reassignment_behind")
		const progress = `t/0: 1 -> 2, \S+ MB of \S+ MB left, copying \S+ kB/s while \S+ kB/s are written, throttle 10.0 kB/s \(leader\.`
		s.Expect(0, `warning: a reassignment cannot catch up, because the throttle of 10.0 kB/s .*: t/0`, "cluster health")
		s.Expect(0, progress+`.*\nwarning: t/0: .* below the write rate`, "cluster status")
		s.Expect(6, `(?s)copies \S+ MB.*`+progress+`.*timed out with 1 partition still being reassigned`, "partition move t/0 --to 2 --wait --timeout 8s")
		s.Expect(6, `(?s)`+progress+`.*timed out with 1 partition`, "cluster drain 1 --wait --timeout 2s")
		s.Sluice("cluster undrain 1")
		s.Expect(0, `(?s)already has 1 replica.*`+progress, "topic set-replicas t 1")
		s.Sluice("cluster wait --healthy")
		s.Responds(s.Brokers[0].HTTP(), "/readyz", http.StatusOK, "")
		s.Responds(s.Brokers[2].HTTP(), "/api/v1/cluster", http.StatusOK, `"bytes_left"`)

		s.Sluice("config set broker --unset leader.replication.throttled.rate")
		s.Sluice("partition move t/0 --to 2 --wait")
		cleared()
	})
}

// A new replica of a large partition that keeps a voter receives a snapshot, which Raft counts only at its end.
func TestProgressOfASnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1")
		producer := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 20 {
			s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 900_000)}).FirstErr())
		}
		s.Sluice("config set broker follower.replication.throttled.rate=500000")
		s.Sluice("partition move t/0 --to 1,2")
		time.Sleep(22 * time.Second)
		s.Expect(0, `t/0: 1 -> 1,2, \d\.\d MB of 18.0 MB left, .*throttle 500.0 kB/s \(follower\.\S+ of broker 2\)\n$`, "cluster status")
	})
}

func TestDescribeNamesSegmentsThatOutlastTheRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 1, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1000")
		s.Sluice("topic create late -p 1 -c retention.ms=5s")
		s.Sluice("topic create prompt -p 1 -c retention.ms=5s -c segment.ms=5s")
		s.Sluice("topic create usual")
		defer s.trickle(t, "late", 1, 10)()
		defer s.trickle(t, "prompt", 1, 10)()
		time.Sleep(15 * time.Second)

		if s.startsAfterZero("late") || !s.startsAfterZero("prompt") {
			t.Error("segment.ms does not decide whether expired records stay")
		}
		s.Expect(0, `note: .*retention.ms \(5s\).*segment.ms \(7d\)`, "topic describe late")
		if out := s.Sluice("topic describe late"); strings.Count(out, "retention.ms") != 1 {
			t.Errorf("a script that searches for the setting finds the note:\n%s", out)
		}
		if out := s.Expect(0, "", "topic describe prompt usual"); strings.Contains(out, "note:") {
			t.Errorf("a needless note:\n%s", out)
		}
	})
}

func TestCommandsThatSucceedCauseNoWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 1)
		for _, line := range []string{
			"queue create q", "queue describe q", "redrive dlq.q", "queue delete q -y", "topic create t", "topic create t --if-not-exists",
			"partition move t/0 --cancel", "cluster rebalance", "group seek g -t t --to start", "group delete g -y", "topic delete t -y",
		} {
			s.Sluice(line)
			if s.logLines("request rejected") > 0 {
				t.Fatalf("sluice %s:\n%s", line, s.Brokers[0].Output())
			}
		}
	})
}
