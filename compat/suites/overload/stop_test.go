//go:build synctests

package overload

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// flood writes to bulk with acks=0 until the test ends.
func (r *rig) flood() {
	ctx, cancel := context.WithCancel(r.T.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		load := overload.Load{Clients: 1, BatchBytes: 100 << 10, RecordBytes: 15 << 10, Bytes: 1 << 30}
		_ = load.Run(ctx, r.Seeds(), "bulk") // It ends with ctx.
	}()

	r.T.Cleanup(func() {
		cancel()
		<-ended
	})
}

// acknowledgeEarly lets acks=1 respond before the commit, so that a leader can be ahead of its followers.
func (r *rig) acknowledgeEarly(topic string) {
	r.Sluice("topic alter " + topic + " -c sluice.durability=relaxed")
}

// failedWith requires that a stop exits with status 1, and logs a text.
func (r *rig) failedWith(broker int, text string) {
	r.T.Helper()
	if err := r.Brokers[broker-1].Stop(); err == nil || !strings.HasSuffix(err.Error(), "exit status 1") {
		r.T.Errorf("the stop has ended with %v, want exit status 1", err)
	}
	r.Logs(broker, text)
}

// TestStopWaitsForSlowFollowers has a leader that is ahead of both followers by more than Raft's timeout for a transfer.
func TestStopWaitsForSlowFollowers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLedByFirst(t)
		r.acknowledgeEarly("bulk")
		for _, b := range r.Brokers[1:] {
			bubble.SlowSyncs(b, "bulk", 3*time.Second)
		}

		events := r.startLedger("bulk", 1)
		time.Sleep(2 * time.Second)
		began := time.Now()
		r.Stop(1)
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("the stop took %v, and a transfer needs three syncs", took)
		}
		time.Sleep(2 * time.Second)

		events.end()
		events.verify()
	})
}

func TestStopFailsWithUnreplicatedRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLedByFirst(t)
		r.acknowledgeEarly("bulk")
		bubble.SetLinks(20 << 10)

		r.Must(overload.Load{Clients: 1, Acks: 1, BatchBytes: 512 << 10, RecordBytes: 400 << 10, Bytes: 400 << 10}.
			Run(t.Context(), r.Seeds(), "bulk"))
		r.failedWith(1, `"unreplicated_partitions":1`)
	})
}

func TestStopDoesNotWaitForALostReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startEmpty(t, 3)
		r.Sluice("topic create bulk -p 1 -r 2 -c min.insync.replicas=2")
		r.acknowledgeEarly("bulk")
		r.Sluice("partition move bulk/0 --to 1,2 --wait")
		r.Sluice("partition leader bulk/0 1")
		r.Healthy()

		producer := r.Connect(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		write := func() { r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "bulk"}).FirstErr()) }
		write()
		heal := bubble.Cut(r.Brokers[1], r.Brokers...)
		write()

		r.Brokers[1].Kill()
		heal()
		r.Must(os.RemoveAll(r.Brokers[1].DataDir()))
		r.Start(2)
		r.Poll("the partition to go offline", func() bool {
			return slices.ContainsFunc(r.Health(), func(f site.Finding) bool { return f.Kind == "leaderless" })
		})

		began := time.Now()
		r.Stop(1)
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("the stop took %v", took)
		}
		r.Logs(1, `"unreplicated_partitions":1`)
	})
}

// TestStopHandsOverBeforeItReadsABacklog also has more in the flood's socket than the stop can replicate.
func TestStopHandsOverBeforeItReadsABacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLedByFirst(t)
		r.Sluice("topic create orders -p 1 -r 3")
		r.Sluice("partition move orders/0 --to 1,2,3 --wait")
		r.Sluice("partition leader orders/0 1")
		for _, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", 512<<10)
		}
		r.flood()
		time.Sleep(10 * time.Second)

		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			r.failedWith(1, `"unread_connections":1,"unreplicated_partitions":0,"unforwarded_partitions":1`)
		}()

		time.Sleep(6 * time.Second)
		if r.Leader("orders") == r.Brokers[0] || r.Leader("bulk") != r.Brokers[0] {
			t.Error("only the topic with the backlog should have kept its leader")
		}
		<-stopped
	})
}

func TestSlowClientDoesNotFailAStop(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(map[int]string{1: "single node", 3: "cluster"}[brokers], func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := start(t, brokers, 1)
				if brokers > 1 {
					r.startApplication() // The stop also waits for the members of its groups.
				}
				leader := slices.Index(r.Brokers, r.Leader("bulk")) + 1
				bubble.SetClientLink(1e6)
				r.flood()
				time.Sleep(3 * time.Second)

				began := time.Now()
				r.Stop(leader)
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("the stop took %v", took)
				}
				if brokers == 1 {
					r.Logs(leader, "acks=0")
				} else if strings.Contains(r.Brokers[leader-1].Output(), "batch dropped") {
					t.Error("the broker has dropped a batch that it could forward")
				}
			})
		})
	}
}

// TestSlowReplicaThatWritesNeedStaysInSync has a volume that is too slow for the flood, which the other two could commit.
func TestSlowReplicaThatWritesNeedStaysInSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startEmpty(t, 3, "min.insync.replicas=3", "replica.lag.time.max.ms=10000")
		r.Sluice("topic create bulk -p 1 -r 3")
		r.Sluice("partition move bulk/0 --to 1,2,3 --wait")
		r.Sluice("partition leader bulk/0 1")
		for i, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", []int64{4 << 20, 4 << 20, 1 << 20}[i])
		}

		events := r.startLedger("bulk", -1)
		r.flood()
		time.Sleep(25 * time.Second)

		events.end()
		if len(events.failures) > 0 {
			t.Errorf("%d sends have failed, first with: %v", len(events.failures), events.failures[0])
		}
	})
}

// TestStopForwardsABatchOfItsBacklog has the first batch of another topic, whose leader has moved, in the middle of a backlog.
func TestStopForwardsABatchOfItsBacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const records = 40
		r := startLedByFirst(t)
		r.Sluice("topic create orders -p 1 -r 3")
		r.Sluice("partition move orders/0 --to 1,2,3 --wait")
		r.Sluice("partition leader orders/0 1")
		for _, b := range r.Brokers {
			bubble.LimitDisk(b, "bulk", 1<<20)
		}

		producer := r.withoutAcks("bulk")
		producer.AddConsumeTopics("orders") // The client learns its leader without a batch.
		time.Sleep(time.Second)
		for i := range records + 1 {
			record := &kgo.Record{Value: make([]byte, 100_000)}
			if i == records-2 {
				record.Topic = "orders"
			}
			r.Must(producer.ProduceSync(t.Context(), record).FirstErr())
		}

		r.Stop(1)
		r.awaitStored("bulk", records)
		r.awaitStored("orders", 1)
	})
}

// startWithoutALeaderOfOrders returns a producer with acks=0 that still writes to broker 1. The only replica of orders has
// moved from there to a broker that is down.
func startWithoutALeaderOfOrders(t *testing.T) (*rig, *kgo.Client) {
	r := startLedByFirst(t)
	r.Sluice("topic create orders -p 1 -r 1")
	r.Sluice("partition move orders/0 --to 1 --wait")
	producer := r.withoutAcks("bulk")
	r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{}).FirstErr())
	r.Sluice("partition move orders/0 --to 3 --wait")
	r.Brokers[2].Kill()
	return r, producer
}

func TestStopFailsForABatchThatItDropsAfterReadingTheBacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, producer := startWithoutALeaderOfOrders(t)
		r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		time.Sleep(100 * time.Millisecond)

		r.failedWith(1, `"dropped_batches":1`)
	})
}

func TestStopSucceedsAfterAnEarlierDrop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, producer := startWithoutALeaderOfOrders(t)
		r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		time.Sleep(2 * forward.Patience)

		r.Must(r.Brokers[0].Stop())
	})
}

// The batch for orders is dropped while the stop reads the backlog.
func TestStopReadsPastABatchThatItCannotForward(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const records = 40
		r, producer := startWithoutALeaderOfOrders(t)
		for _, b := range r.Brokers[:2] {
			bubble.LimitDisk(b, "bulk", 1<<20)
		}

		r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		time.Sleep(forward.Patience - time.Second)
		for range records {
			r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 100_000)}).FirstErr())
		}

		r.failedWith(1, `"unread_connections":1`)
		r.Start(1, 3)
		r.awaitStored("bulk", records+1)
	})
}
