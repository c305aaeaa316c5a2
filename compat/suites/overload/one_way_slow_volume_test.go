//go:build synctests

package overload

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// Two producers take turns, as the connections of one client do. A backlog in either socket would let the other overtake it.
func TestSlowVolumeKeepsTheOrderWithoutAcks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const records, pause = 800, 10 * time.Millisecond
		r := startLedByFirst(t)
		r.Sluice("topic create idle -p 3 -r 1") // Each broker has a partition that needs its disk, but is not in use.
		bubble.LimitDisk(r.Brokers[0], "bulk", 1<<20)
		before := r.epochs()

		producers := []*kgo.Client{r.withoutAcks("bulk"), r.withoutAcks("bulk")}
		sizes := []int{48 << 10, 8} // Together 2.4 MB/s.
		for i := range records {
			value := make([]byte, sizes[i%2])
			binary.BigEndian.PutUint64(value, uint64(i))
			r.Must(producers[i%2].ProduceSync(t.Context(), &kgo.Record{Value: value}).FirstErr())
			time.Sleep(pause)
		}
		r.awaitStored("bulk", records)

		consumer, misplaced := r.Connect(kgo.ConsumeTopics("bulk")), 0
		for read := 0; read < records; {
			fetches := consumer.PollFetches(t.Context())
			r.Must(fetches.Err())
			for record := range fetches.RecordsAll() {
				if int64(binary.BigEndian.Uint64(record.Value)) != record.Offset {
					misplaced++
				}
				read++
			}
		}
		if misplaced > 0 {
			t.Errorf("%d of %d records are out of order", misplaced, records)
		}
		if n := r.epochs().ChangedSince(before); n > 0 {
			t.Errorf("%d partitions have had an election, which can drop records with acks=0", n)
		}
	})
}

// The followers take the first part of the flood at once. At the signal the socket is full, and the leader's disk is in a
// round of many seconds.
func TestSlowLeaderStopsBesideAFlood(t *testing.T) {
	for _, after := range []time.Duration{time.Second, 5 * time.Second} {
		t.Run(fmt.Sprint("after ", after), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := startLedByFirst(t)
				bubble.LimitDisk(r.Brokers[0], "bulk", 2<<20)
				events := r.startLedger("bulk", 1)
				r.flood()
				time.Sleep(after)

				began := time.Now()
				r.Stop(1)
				t.Logf("the stop took %v", time.Since(began))

				events.end()
				events.verify()
			})
		})
	}
}

// The leader's last sync outlasts the 10 s after which a container engine kills it.
func TestSlowLeaderThatIsKilledInItsStopLosesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startLedByFirst(t)
		bubble.LimitDisk(r.Brokers[0], "bulk", 2<<20)
		events := r.startLedger("bulk", 1)
		r.flood()
		time.Sleep(time.Second)

		r.Brokers[0].Signal(syscall.SIGTERM)
		time.Sleep(10 * time.Second)
		r.Brokers[0].Kill()

		events.end()
		events.verify()
		if len(events.failures) > 0 {
			t.Errorf("%d sends have failed, first with: %v", len(events.failures), events.failures[0])
		}
	})
}

// A steady load with acks=0 exceeds the slow disk, which another topic cannot do without.
func TestBacklogSparesPartitionsThatNeedTheDisk(t *testing.T) {
	for name, c := range map[string]struct{ create, brokers string }{
		"one replica":       {create: "-r 1", brokers: "1"},
		"two replicas":      {create: "-r 2", brokers: "1,2"},
		"all three in sync": {create: "-r 3 -c min.insync.replicas=3", brokers: "1,2,3"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := startLedByFirst(t)
				r.Sluice("topic create orders -p 1 " + c.create)
				r.Sluice("partition move orders/0 --wait --to " + c.brokers)
				r.Sluice("partition leader orders/0 1")
				bubble.LimitDisk(r.Brokers[0], "bulk", 512<<10)

				orders, producer := r.startLedger("orders", -1), r.withoutAcks("bulk")
				for range 300 { // 1 MiB/s
					producer.Produce(t.Context(), &kgo.Record{Value: make([]byte, 100<<10)}, nil)
					time.Sleep(100 * time.Millisecond)
				}

				orders.end()
				t.Logf("the longest write took %v", orders.longest)
				if orders.longest > 10*time.Second || len(orders.failures) > 0 {
					t.Errorf("the other topic has waited too long, or has failed: %v", orders.failures)
				}
			})
		})
	}
}
