package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// keepDoing calls step repeatedly until the returned function is called.
func keepDoing(t *testing.T, step func(n int)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			step(n)
			time.Sleep(30 * time.Millisecond)
		}
	})
	return func() { cancel(); wg.Wait() }
}

func TestPromotionRejectsSourceThatTakesWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 3), startSite(t, 3)
		old.Sluice("topic create orders -p 2 -r 3")
		old.write(old.kafka, "orders", 0, 1)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "orders")
		defer keepDoing(t, func(n int) { old.kafka.ProduceSync(t.Context(), sampleRecords("orders", int32(n%2), 20)...) })()
		s.Expect(4, "still takes writes", "mirror promote m --yes")
	})
}

func TestCutOverOnBinary(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 3, "log.cleaner.backoff.ms=100", "log.retention.ms=-1"), startSite(t, 3, "log.cleaner.enable=false")
	old.Sluice("topic create orders -p 2 -r 3 -c index.keys=key -c segment.ms=3600000")
	old.Sluice("topic create a-view -c view.source=orders -c view.filter=key='k0-3'")
	old.compacted("state")
	old.write(old.kafka, "orders", 0, 100)
	old.deleteBefore("orders", 42)
	old.Must(old.begin("a", "orders", 0, 1).EndTransaction(t.Context(), kgo.TryAbort))
	open := old.begin("b", "orders", 0, 1)

	s.Expect(0, "active with 3 partitions\n$", "mirror create m --from "+old.Bootstrap)
	s.awaitCopy(old, "orders")
	if err := s.Connect().ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("producing to a mirrored topic: %v", err)
	}
	produce := site.Command(t, "produce", "orders", "-b", s.Bootstrap)
	produce.Stdin = strings.NewReader("rejected\n")
	if out, err := produce.CombinedOutput(); err == nil || !strings.Contains(string(out), "read-only until mirror m is promoted") {
		t.Errorf("sluice produce to a mirrored topic: %v\n%s", err, out)
	}
	if grown, err := s.UpdatePartitions(t.Context(), 9, "orders"); !errors.Is(grown.Error(), kerr.PolicyViolation) {
		t.Errorf("adding partitions to a mirrored topic: %v, %v", grown, err)
	}
	s.Expect(0, "^93\n", `get orders k0-3 -f %o\n`)
	s.Eventually(func() error { // The log start offset follows once the copied records are committed.
		if s.listed(s.ListStartOffsets, "orders")[0] != 42 {
			return errors.New("the log start offset of orders-0 is not 42")
		}
		return nil
	})
	s.Expect(0, "^43,53,63,73,83,93,", "consume a-view -n 6 -f %o,")
	s.Expect(4, "open transaction in orders-0", "mirror promote m --yes")
	old.Must(open.EndTransaction(t.Context(), kgo.TryCommit))

	stop := keepDoing(t, func(n int) { old.kafka.ProduceSync(t.Context(), sampleRecords("orders", int32(n%2), 20)...) })
	for _, each := range []*side{s, old} {
		victim := each.Leader("orders")
		victim.Kill()
		old.write(old.kafka, "orders", 0, 1)
		s.awaitCopy(old, "orders")
		victim.Restart()
	}
	stop()
	old.Sluice("topic create later -p 1 -r 3 -c max.message.bytes=20000000")
	_, err := old.UpdatePartitions(t.Context(), 3, "orders")
	old.Must(err)
	old.awaitPartitions("orders", 3)
	old.write(old.Connect(), "orders", 2, 10)
	large := &kgo.Record{Topic: "later", Value: []byte(strings.Repeat("x", 8<<20))} // more than one fetch requests
	old.Must(old.Connect(kgo.ProducerBatchMaxBytes(16<<20), kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(t.Context(), large).FirstErr())
	old.commit("billing", "orders", 70)
	s.Eventually(func() error { return s.hasOffset("billing", "orders", 70, -1) })
	s.awaitCopy(old, "later")
	s.awaitCopy(old, "orders")

	old.commit("billing", "orders", 60)
	old.commit("moved", "orders", 50)
	s.commit("moved", "orders", 90)
	old.Sluice("topic alter orders -c max.message.bytes=777777 --unset segment.ms")
	s.Await("(?s)is promoted.*group moved: .*at offset 90 here, and at 50 on the source", "mirror promote m --yes --accept ahead:moved")
	s.Must(s.hasOffset("billing", "orders", 60, -1))
	s.Must(s.hasOffset("moved", "orders", 90, 77))
	if out := s.Expect(0, `(?s)index.keys\W+key.*777777.*retention.ms\W+-1`, "topic describe orders"); strings.Contains(out, "segment.ms") {
		t.Errorf("a deleted setting remains:\n%s", out)
	}
	s.equals(old, false, "orders", "later")
	s.equals(old, true, "state")
	before := len(s.committedRecords("orders"))
	s.Must(s.begin("a", "orders", 0, 1).EndTransaction(t.Context(), kgo.TryCommit))
	if got := len(s.committedRecords("orders")); got != before+10 {
		t.Errorf("%d committed records after a new transaction, want %d", got, before+10)
	}
	s.Sluice("mirror delete m")
	s.Expect(3, "does not exist", "mirror status m")
	s.compactAndVerify("state")
}

// compactAndVerify enables the cleaner. It checks that a copied topic keeps its latest values, and that all files are intact.
func (s *side) compactAndVerify(topic string) {
	latest := func() (string, int) {
		records, values := s.committedRecords(topic), map[string]string{}
		for _, r := range records {
			values[string(r.Key)] = fmt.Sprintf("%d %q", r.Offset, r.Value)
		}
		delete(values, "roll")
		return fmt.Sprint(values), len(records) - len(values)
	}
	want, superseded := latest()
	s.Sluice("config set broker log.cleaner.backoff.ms=100")
	for _, b := range s.Brokers {
		b.Override("log.cleaner.enable=true")
		b.Restart()
	}
	s.Eventually(func() error {
		s.Must(s.kafka.ProduceSync(s.T.Context(), &kgo.Record{Topic: topic, Key: []byte("roll"), Value: []byte("x")}).FirstErr())
		if got, left := latest(); got != want || left >= superseded {
			return fmt.Errorf("%d of %d superseded records are left; the latest values are equal: %t", left, superseded, got == want)
		}
		return nil
	})
	for _, b := range s.Brokers {
		s.Must(b.Stop())
		if out, err := site.Command(s.T, "log", "verify", b.DataDir()).CombinedOutput(); err != nil {
			s.T.Errorf("log verify: %v\n%s", err, out)
		}
	}
}

func TestShareGroupOffsetsFollow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create jobs -p 1")
		old.write(old.kafka, "jobs", 0, 10)
		old.Eventually(func() error {
			resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 7}}},
			}}).RequestWith(t.Context(), old.kafka)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Sluice("mirror promote m --yes")
		s.Expect(0, "^7,8,9,", "consume jobs --share -g workers -n 3 -q -f %o,")
	})
}

func TestStandbyTakesOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1, "transaction.two.phase.commit.enable=true"), startSite(t, 3, "default.replication.factor=3")
		primary.Sluice("topic create payments -p 2")
		primary.Sluice("topic create clicks -p 1")
		primary.begin("transfers", "payments", 0, 1)
		primary.Sluice("txn prepare transfers")
		primary.begin("other", "payments", 0)
		primary.write(primary.kafka, "clicks", 0, 10)
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.awaitCopy(primary, "payments")
		s.awaitCopy(primary, "clicks")

		s.Sluice("mirror alter m --throttle 1") // one batch, and then nothing for minutes
		for range 20 {
			primary.write(primary.kafka, "clicks", 0, 1)
		}
		primary.commit("reader", "clicks", 30)
		s.Await(`clicks +0 +1[01] +30 `, "mirror status m")
		metrics, err := site.Get(s.Leader("clicks").HTTP(), "/metrics")
		s.Must(err)
		for _, family := range []string{"lag_records gauge", "partition_failing gauge", "problems gauge", "fetched_bytes_total counter"} {
			if !strings.Contains(metrics, "# TYPE sluice_mirror_"+family) {
				t.Errorf("the metrics lack sluice_mirror_%s", family)
			}
		}
		if !strings.Contains(metrics, `sluice_mirror_lag_records{mirror="m",partition="0",topic="clicks"} 20`) {
			t.Error("the metrics do not show a lag of 20")
		}
		s.Eventually(func() error { return s.hasOffset("reader", "clicks", 10, -1) })
		primary.Brokers[0].Kill()

		s.Expect(4, "cannot read the source", "mirror promote m --yes")
		s.Expect(4, `may be prepared: "other" .*"transfers"`, "mirror promote m --yes --force")
		s.Expect(4, "may be prepared", "mirror delete m --yes")
		s.Expect(0, `m +active`, "mirror list")
		s.Expect(0, `(?s)offsets 10 to 29 are missing.*aborted the transaction of "other".*committed the transaction of "transfers".*offset 30 was clamped to 10`,
			"mirror promote m --yes --force --commit transfers --abort *")
		s.Leader("payments").Kill()
		s.write(s.kafka, "payments", 0, 1)
		if got := len(s.committedRecords("payments")); got != 11 {
			t.Errorf("%d committed records, want the 10 prepared ones and a new one", got)
		}
	})
}

// A single broker ends the transactions that its coordinator does not know when it starts. Mirrored ones must stay open.
func TestOpenTransactionsSurviveRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := startSite(t, 1), startSite(t, 1, "sluice.durability=relaxed")
		primary.Sluice("topic create t -p 1")
		first := primary.begin("first", "t", 0)
		primary.begin("second", "t", 0)
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.awaitCopy(primary, "t")
		s.Brokers[0].Kill()
		s.Brokers[0].Restart()
		primary.Must(first.EndTransaction(t.Context(), kgo.TryCommit))
		s.Await(`t +0 +11 +11 +0 +copying`, "mirror status m")
		s.Expect(2, "--yes", "mirror delete m")
		s.Expect(0, `aborted the transaction of producer \d+ .* from offset 5`, "mirror delete m --yes")
		if got := len(s.committedRecords("t")); got != 5 {
			t.Errorf("%d committed records, want 5", got)
		}
	})
}
