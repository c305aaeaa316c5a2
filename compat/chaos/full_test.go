package chaos

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/cluster"
	rig "github.com/sluicelog/sluice/compat/internal/site"
)

// Another program fills all disks completely. The cluster must restart, serve reads and delete a topic (G19).
func TestStartOnFullDisks(t *testing.T) {
	s := rig.New(t, 3, cluster.Options{Overrides: []string{"log.segment.delete.delay.ms=0"}})
	for _, b := range s.Brokers {
		s.Must(os.MkdirAll(b.DataDir(), 0o755))
		if err := cluster.MountDisk(t, b.DataDir(), 256); err != nil {
			t.Skipf("this test needs root: %v", err)
		}
		t.Cleanup(b.Kill) // before the disk is unmounted
	}
	s.Start()
	for _, topic := range []string{"kept", "deleted"} {
		s.Sluice("topic create -p 1 -r 3 " + topic)
		s.Produce(topic, 0, 100)
	}
	s.Healthy()
	for n := 1; n <= 3; n++ {
		s.Poll("the ballast file", func() bool { return len(s.Files(n, "ballast")) == 1 })
	}
	for _, filler := range []string{"first", "second", "third"} { // each takes what the previous start has released
		s.Stop()
		for n := 1; n <= 3; n++ {
			s.Must(fill(s.Path(n, filler)))
		}
		s.Start()
		s.Holds("kept", 0, 100)
	}
	s.Sluice("topic delete deleted --yes")
	s.Poll("the removal of the topic's files", func() bool { return len(s.Files(1, "deleted-*")) == 0 })
}

// An outage of object storage fills one disk, and then a second one. Once the store is back, all replicas evict and catch up.
// Uploads stop at a transaction that ends only on the full disks.
func TestFullDisksAfterAStoreOutage(t *testing.T) {
	store := rig.NewStore(t)
	s := rig.New(t, 3, cluster.Options{Overrides: append(store.Settings(), "sluice.disk.reserve.bytes=33554432", "sluice.balancer.enable=false")})
	for i, b := range s.Brokers {
		s.Must(os.MkdirAll(b.DataDir(), 0o755))
		if err := cluster.MountDisk(t, b.DataDir(), []int{256, 128, 160}[i]); err != nil {
			t.Skipf("this test needs root: %v", err)
		}
		t.Cleanup(b.Kill) // before the disk is unmounted
	}
	s.Start()
	s.Healthy()
	s.Sluice("topic create orders -p 1 -r 3 -c remote.storage.enable=true -c segment.bytes=4194304")
	s.Healthy()
	s.Sluice("partition leader orders/0 1")
	store.Fail()
	open := s.Connect(kgo.TransactionalID("open"), kgo.TransactionTimeout(rig.Patience))
	s.Must(open.BeginTransaction())
	s.Must(open.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte("aborted")}).FirstErr())
	producer := s.Connect(kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	const records = 1500 // more than either small disk holds
	for n := range records {
		producer.Produce(t.Context(), &kgo.Record{Key: fmt.Append(nil, n), Value: make([]byte, 100<<10)}, func(_ *kgo.Record, err error) {
			if err != nil && t.Context().Err() == nil {
				t.Error(err)
			}
		})
	}
	s.Logs(2, "disk is nearly full")
	s.Logs(3, "disk is nearly full")
	s.Must(open.EndTransaction(t.Context(), kgo.TryAbort))
	store.Heal()
	s.Poll("all acknowledgements", func() bool { return producer.BufferedProduceRecords() == 0 })
	s.Logs(2, "object storage has all its records")
	s.Healthy()
	s.Sluice("partition leader orders/0 2")
	if got := strings.Fields(s.Sluice(`consume -e --read-committed orders -f %k\n`)); !slices.Equal(got, rig.Numbers(0, records)) {
		t.Errorf("broker 2 serves %d records, want %d in order", len(got), records)
	}
}
