//go:build synctests

package overload

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
)

// withoutAcks connects a producer with acks=0.
func (r *rig) withoutAcks(topic string) *kgo.Client {
	return r.Connect(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck()))
}

// TestConnectionsWithoutAcksKeepTheirOrder updates a key over two connections beside a bulk load, as kafka-go's pool does.
func TestConnectionsWithoutAcksKeepTheirOrder(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := start(t, brokers, 3)
				r.Sluice(fmt.Sprint("topic create prices -p 1 -r ", brokers))
				busy, quiet := r.withoutAcks("prices"), r.withoutAcks("prices")
				await := r.begin(lasting(2*time.Second, 10, -1, 256<<10))
				time.Sleep(time.Second / 2)

				outdated := make([]*kgo.Record, 30)
				for i := range outdated {
					outdated[i] = &kgo.Record{Value: make([]byte, 100_000)}
				}
				r.Must(busy.ProduceSync(t.Context(), outdated...).FirstErr())
				time.Sleep(10 * time.Millisecond) // Otherwise the two readers could run in any order.
				r.Must(quiet.ProduceSync(t.Context(), kgo.StringRecord("current")).FirstErr())

				r.awaitStored("prices", int64(len(outdated))+1)
				last := r.Connect(kgo.ConsumeTopics("prices"), kgo.ConsumeResetOffset(kgo.NewOffset().At(int64(len(outdated)))))
				fetches := last.PollFetches(t.Context())
				r.Must(fetches.Err())
				if value := fetches.Records()[0].Value; string(value) != "current" {
					t.Errorf("the partition ends with an outdated value of %d bytes", len(value))
				}
				await()
			})
		})
	}
}

// TestWriterWithoutAcksLeavesNothingInItsSocket matters because a client's exit can discard what its socket has not sent.
func TestWriterWithoutAcksLeavesNothingInItsSocket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, 1)
		load := lasting(2*time.Second, 2, 0, 1<<20)
		r.Must(load.Run(t.Context(), r.Seeds(), "bulk"))

		time.Sleep(10 * time.Millisecond)
		r.Brokers[0].Kill()
		r.Start(1)
		r.awaitStored("bulk", load.Records())
	})
}

func TestStopStoresWhatWasWrittenWithoutAcks(t *testing.T) {
	for name, c := range map[string]struct {
		brokers int
		quota   bool
		load    overload.Load
	}{
		"a slow disk":           {1, false, lasting(2*time.Second, 1, 0, 1<<20)},
		"a quota":               {1, true, lasting(time.Second/5, 1, 0, 64<<10)},
		"replicas that lag":     {3, false, lasting(5*time.Second, 1, 0, 64<<10)},
		"replicas with a quota": {3, true, lasting(time.Second/5, 1, 0, 64<<10)},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := start(t, c.brokers, 1)
				if c.quota {
					r.Sluice("quota set client-id=" + overload.ClientID + " producer_byte_rate=10000")
				}
				leader := slices.Index(r.Brokers, r.Leader("bulk")) + 1

				r.Must(c.load.Run(t.Context(), r.Seeds(), "bulk"))
				time.Sleep(10 * time.Millisecond)
				r.Stop(leader)
				r.Start(leader)
				r.awaitStored("bulk", c.load.Records())
			})
		})
	}
}

// TestLastBrokerDoesNotWaitForReplicas stops a whole cluster beside a producer with acks=0.
func TestLastBrokerDoesNotWaitForReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 3, 1)
		leader := slices.Index(r.Brokers, r.Leader("bulk")) + 1
		producer := r.withoutAcks("bulk")
		send := func() { r.Must(producer.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 16<<10)}).FirstErr()) }
		send()
		r.awaitStored("bulk", 1)

		r.Brokers[leader%3].Kill()
		r.Brokers[(leader+1)%3].Kill()
		send()
		time.Sleep(10 * time.Second)

		began := time.Now()
		r.Stop(leader)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the stop took %v", took)
		}
		r.Logs(leader, "failed to store the backlog of producers with acks=0 or acks=1")
	})
}

// TestFloodWithoutAcksIsStored exceeds what a leader accepts between two commits. The leader must hold the producers back,
// because a slow commit would otherwise make it reject their batches.
func TestFloodWithoutAcksIsStored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const accepted = 64 << 20
		r := startLedByFirst(t)
		before := r.epochs()
		load := lasting(9*time.Second, 10, 0, 1<<20)
		await := r.begin(load)

		r.Poll("the leader to append the load", func() bool {
			appended := r.written(1)
			if ahead := appended - max(r.written(2), r.written(3)); ahead > accepted {
				t.Fatalf("the leader is %d MiB ahead of both followers", ahead>>20)
			}
			return appended >= load.Records()*int64(load.RecordBytes)
		})

		await()
		if n := r.epochs().ChangedSince(before); n > 0 {
			t.Errorf("%d partitions have had an election", n)
		}
	})
}

// TestOthersYieldToWriterWithoutAcks has such a writer at a quarter of the disk's rate, beside a bulk load.
func TestOthersYieldToWriterWithoutAcks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const length, pause = 4 * time.Second, 50 * time.Millisecond
		r := start(t, 1, 3)
		steady := r.withoutAcks("bulk")
		value := make([]byte, diskRate/4*pause/time.Second)

		r.besideApplication(func() {
			loaded := make(chan error, 1)
			go func() { loaded <- lasting(length*3/4, 10, -1, 256<<10).Run(t.Context(), r.Seeds(), "bulk") }()

			for range length / pause {
				r.Must(steady.ProduceSync(t.Context(), &kgo.Record{Value: value}).FirstErr())
				time.Sleep(pause)
			}
			r.Must(<-loaded)
		})
	})
}
