package cli

import (
	"cmp"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/browse"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// Another member keeps the only partition that has records. The command gets no partition, or an idle one.
func TestConsumeGroupEndsWithItsOtherMembers(t *testing.T) {
	t.Parallel()
	for _, topics := range []string{"held", "held idle"} {
		t.Run(topics, func(t *testing.T) {
			isolated(t, func(t *testing.T) {
				f := start(t)
				f.ok("", "topic", "create", "held", "idle", "-p", "1")
				f.ok("1\n2\n", "produce", "held")
				other, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(f.addr), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("held"),
					kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond))
				if err != nil {
					t.Fatal(err)
				}
				defer other.Close()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				held := other.PollFetches(ctx).Records()

				r := f.background(nil, append([]string{"consume", "-g", "g", "-e"}, strings.Fields(topics)...)...)
				r.await("wait for the other member", func(_, said string) bool { return strings.Contains(said, "held/0 up to offset 2") })
				if len(held) != 2 || other.CommitRecords(ctx, held...) != nil {
					t.Fatalf("failed to commit %d records", len(held))
				}
				if code := r.wait(); code != 0 || r.out.String() != "" {
					t.Errorf("exit %d after %q: %s", code, r.out.String(), r.errOut.String())
				}
			})
		})
	}
}

// A read_committed member cannot consume past an open transaction, so its partition has not ended.
func TestConsumeGroupWaitsForAnotherMembersOpenTransaction(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "held", "-p", "1")
		f.ok("1\n", "produce", "held")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		other, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(f.addr), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("held"),
			kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		writer, err := kgo.NewClient(kafkaDialer(), kgo.SeedBrokers(f.addr), kgo.TransactionalID("writer"), kgo.TransactionTimeout(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		defer writer.Close()
		if err := cmp.Or(other.CommitRecords(ctx, other.PollFetches(ctx).Records()...), writer.BeginTransaction(),
			writer.ProduceSync(ctx, &kgo.Record{Topic: "held", Value: []byte("2")}).FirstErr()); err != nil {
			t.Fatal(err)
		}

		r := f.background(nil, "consume", "-g", "g", "-e", "held")
		r.await("wait for the other member", func(_, said string) bool { return strings.Contains(said, "held/0 up to offset 2") })
		if err := writer.EndTransaction(ctx, kgo.TryAbort); err != nil {
			t.Fatal(err)
		}
		if code := r.wait(); code != 0 || r.out.String() != "" {
			t.Errorf("exit %d after %q: %s", code, r.out.String(), r.errOut.String())
		}
	})
}

// Only a response of the leader shows a gap. Its silence does not.
func TestSilentLeaderIsNoGap(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders")
		f.ok("1\n", "produce", "orders")
		c, err := ops.Open(kafkaDialer(), kgo.SeedBrokers(f.addr))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		p := ops.Partition{Topic: "orders"}
		if browse.EmptyAt(t.Context(), c, p, 0) || browse.EmptyAt(t.Context(), c, p, 1) {
			t.Error("a record or the end of the log counts as a gap")
		}
		f.stop()
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if browse.EmptyAt(ctx, c, p, 0) {
			t.Error("a leader that is down counts as a gap")
		}
	})
}

// onWrite is a stdout that calls a function.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) { f(); return len(p), nil }

// The new topic is empty, which must not count as the end of the old one's range.
func TestConsumeFailsIfItsTopicIsReplaced(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders")
		f.ok("1\n", "produce", "orders")
		replace := sync.OnceFunc(func() {
			f.ok("", "topic", "delete", "orders", "--yes")
			f.ok("", "topic", "create", "orders")
		})
		o := &consumeFlags{format: `%v\n`, offsets: offsets.Range{Bounded: true}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		e := &env{ctx: ctx, environ: f.env, surroundings: testSurroundings, stdout: onWrite(replace), stderr: io.Discard}
		e.bootstrap, e.timeout = []string{f.addr}, 3*idleEnd
		p, err := newPrinter(e, o)
		if err != nil {
			t.Fatal(err)
		}
		r := directReader(o, offsets.Spans{{Topic: "orders"}: {From: 0, To: 5}}) // as if the other records were still to be fetched
		r.failures = e.newPollFailures(o)
		reading, err := e.connect(e.ctx, r.opts...)
		if err != nil {
			t.Fatal(err)
		}
		defer reading.Close()
		if err := r.run(e, reading, p); codeOf(err) != exitNotFound {
			t.Errorf("the read has ended with %v", err)
		}
	})
}
