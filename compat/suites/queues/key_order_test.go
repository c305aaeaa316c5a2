package queues

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// nextRecords polls until a share consumer has records.
func nextRecords(s *site.Site, cl *kgo.Client) (records []*kgo.Record) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), site.Patience)
	defer cancel()
	for ; len(records) == 0; s.Must(ctx.Err()) {
		records = cl.PollFetches(ctx).Records()
	}
	return records
}

// moveLeader transfers the leadership of partition 0 to the next broker.
func (o operator) moveLeader(topic string) {
	next := (slices.Index(o.Brokers, o.Leader(topic)) + 1) % len(o.Brokers)
	o.Sluice(fmt.Sprintf("partition leader %s/0 %d", topic, next+1))
}

func TestKeyWaitsForItsLockAfterALeaderChange(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const lock = 6 * time.Second
		o := newOperator(t, 3, "sluice.balancer.enable=false", "group.share.min.record.lock.duration.ms=2000",
			fmt.Sprint("group.share.record.lock.duration.ms=", lock.Milliseconds()))
		for _, name := range []string{"moved", "killed"} {
			o.step(name, func(o operator) {
				o.Sluice("config set group " + name + " share.auto.offset.reset=earliest share.order=key share.delivery.count.limit=10")
				o.Sluice("topic create -p 1 " + name)
				o.Healthy()
				holder := o.Connect(kgo.ShareGroup(name), kgo.ConsumeTopics(name))
				o.Sluice("produce "+name, "no key")
				nextRecords(o.Site, holder)[0].Ack(kgo.AckAccept)
				o.Must(holder.FlushAcks(o.Context()))

				lockEnd := time.Now().Add(lock) // or later
				o.Sluice("produce -k account "+name, "open", "close")
				for string(nextRecords(o.Site, holder)[0].Value) != "open" {
					o.Log("a record was delivered again")
				}
				if name == "moved" {
					o.moveLeader(name)
				} else {
					o.killLeader(name)
				}
				holder.Close() // the old leader can no longer release the lock
				second := o.Connect(kgo.ShareGroup(name), kgo.ConsumeTopics(name))
				if got := nextRecords(o.Site, second); len(got) != 1 || string(got[0].Value) != "open" || time.Now().Before(lockEnd) {
					o.Fatalf("a second consumer received %q (%d records), %v before the lock ends", got[0].Value, len(got), time.Until(lockEnd))
				}
				for string(nextRecords(o.Site, second)[0].Value) != "close" {
					o.Log("a record was delivered again")
				}
			})
		}
	})
}

// lastFetch is the time of a client's latest ShareFetch response, in epoch milliseconds.
type lastFetch struct{ atomic.Int64 }

func (f *lastFetch) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.ShareFetch) {
		f.Store(time.Now().UnixMilli())
	}
}

func TestLongLockOutlivesAnIdleConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const idle = 11 * time.Second
		o := newOperator(t, 1, "group.share.max.record.lock.duration.ms=600000")
		o.Sluice("queue create videos --key-order --lock 10m --max-held -1 --backoff 0")
		o.Sluice("produce videos -k a", "first", "second")
		var fetches lastFetch
		worker := o.Connect(kgo.ShareGroup("videos"), kgo.ConsumeTopics("videos"), kgo.ConnIdleTimeout(idle), kgo.WithHooks(&fetches))
		first := nextRecords(o.Site, worker)[0]
		o.Sluice("produce videos -k b", "prefetched") // The client stops fetching once it has buffered a record.
		o.Poll("the client to close its idle connection", func() bool { return time.Since(time.UnixMilli(fetches.Load())) > 2*idle+time.Second })

		o.Sluice("produce videos -k c", "other")
		o.prints("consume videos --share -g videos -n 1", "other")
		first.Ack(kgo.AckAccept)
		o.Must(worker.FlushAcks(o.Context()))
		o.prints("consume videos --share -g videos -n 1", "second")
	})
}

// BenchmarkKeyOrder compares franz-go's defaults, which fetch ahead, with its strict mode. One consumer works on ten
// keys of a partition with three replicas. The defaults should reach 80 % of the strict mode's records/s.
func BenchmarkKeyOrder(b *testing.B) {
	const keys = 10
	brokers := site.Start(b, 3, "default.replication.factor=3", "offsets.topic.num.partitions=3",
		"share.coordinator.state.topic.num.partitions=3", "group.share.assignment.interval.ms=0")
	runs := 0
	for _, work := range []time.Duration{0, 20 * time.Millisecond} {
		for _, mode := range []string{"defaults", "strict"} {
			b.Run(fmt.Sprintf("work=%v/%s", work, mode), func(b *testing.B) {
				runs++
				s, name := brokers.For(b), fmt.Sprint("jobs", runs)
				s.Sluice("config set group " + name + " share.auto.offset.reset=earliest share.order=key")
				s.Sluice("topic create -p 1 " + name)
				records := make([]*kgo.Record, b.N+2*keys)
				for i := range records {
					records[i] = &kgo.Record{Topic: name, Key: fmt.Append(nil, i%keys), Value: make([]byte, 100)}
				}
				s.Must(s.Connect().ProduceSync(b.Context(), records...).FirstErr())
				opts := []kgo.Opt{kgo.ShareGroup(name), kgo.ConsumeTopics(name)}
				if mode == "strict" {
					opts = append(opts, kgo.ShareMaxRecords(keys), kgo.ShareMaxRecordsStrict())
				}
				consumer, done := s.Connect(opts...), 0
				nextRecords(s, consumer) // the next poll accepts the records of this one
				b.ResetTimer()
				for done < b.N {
					done += len(nextRecords(s, consumer))
					time.Sleep(work)
				}
				b.StopTimer()
				b.ReportMetric(float64(done)/b.Elapsed().Seconds(), "records/s")
			})
		}
	}
}
