//go:build synctests

package overload

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestRareLargeRecordPassesAFullRequestMemory has a load of the same user, whose frames exceed that memory several times.
func TestRareLargeRecordPassesAFullRequestMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := startEmpty(t, 1, "queued.max.request.bytes=4194304")
		r.Sluice("topic create bulk -p 1")
		r.Sluice("topic create documents -p 1")
		bubble.LimitDisk(r.Brokers[0], "bulk", diskRate/4)

		light := r.Connect(kgo.DefaultProduceTopic("documents"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		write := func() time.Duration {
			began := time.Now()
			r.Must(light.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 80_000)}).FirstErr())
			return time.Since(began)
		}
		write()

		const clients = 60
		await := r.begin(lasting(5*time.Second, clients, -1, 256<<10))
		began := time.Now()
		r.Poll("each client of the load to have had a turn", func() bool {
			producers, err := r.admin.DescribeProducers(t.Context(), kadm.TopicsSet{"bulk": {0: {}}})
			return err == nil && len(producers.SortedProducers()) == clients
		})
		t.Logf("the first round took %v", time.Since(began))

		for _, pause := range []time.Duration{3 * time.Second, time.Second / 2, 3 * time.Second, 0} {
			took := write()
			t.Logf("the record took %v", took)
			if took > time.Second {
				t.Error("a light client has waited behind the load")
			}
			time.Sleep(pause)
		}
		await()
	})
}

// TestBatchesCountAsTheyAreStored has a load that is small on the wire, because the broker decompresses it.
func TestBatchesCountAsTheyAreStored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, 3)
		r.Sluice("topic alter bulk -c compression.type=uncompressed")

		const recordBytes = 15 << 10
		const records = 5 * diskRate / recordBytes
		value := make([]byte, recordBytes)
		heavy := r.Connect(kgo.DefaultProduceTopic("bulk"), kgo.ProducerBatchCompression(kgo.ZstdCompression()),
			kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(64))

		r.besideApplication(func() {
			for range records {
				heavy.Produce(t.Context(), &kgo.Record{Value: value}, nil)
			}
			r.Must(heavy.Flush(t.Context()))
			r.awaitStored("bulk", records)
		})
	})
}
