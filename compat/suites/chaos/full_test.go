package chaos

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
)

// Another program fills all disks completely. The cluster must restart, serve reads and delete a topic (G19).
func TestStartOnFullDisks(t *testing.T) {
	s := rig.New(t, 3, cluster.Options{Overrides: []string{"log.segment.delete.delay.ms=0"}})
	for _, b := range s.Brokers {
		s.Must(os.MkdirAll(b.DataDir(), 0o755))
		if err := cluster.MountDisk(t, b.DataDir(), 256); err != nil {
			cluster.SkipUnlessRequired(t, "this test needs root: %v", err)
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
			cluster.SkipUnlessRequired(t, "this test needs root: %v", err)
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

// Two followers fill before their leader. In the second case another program fills them, so that the leader keeps a record that
// cannot commit. After a restart the topic must be readable, and a trim must free the disks.
func TestUnequalDisksFill(t *testing.T) {
	for name, foreign := range map[string]bool{"records": false, "another program": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := unequalDisks(t)
			s.Sluice("topic alter orders -c sluice.durability=relaxed") // acks=1 then succeeds without a commit.
			producer := s.Connect(kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.NoCompression()),
				kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
			write := func() error {
				return producer.ProduceSync(t.Context(), &kgo.Record{Key: []byte("k"), Value: make([]byte, 512<<10)}).FirstErr()
			}
			for range 40 {
				s.Must(write())
			}
			if s.Healthy(); foreign {
				s.Must(errors.Join(fill(s.Path(2, fillerFile)), fill(s.Path(3, fillerFile))))
				s.Must(write())
			} else {
				// The leader also rejects a write while it waits for a follower's next report of its remaining space.
				s.Poll("a rejected write and a full disk", func() bool {
					return errors.Is(write(), kerr.KafkaStorageError) && strings.Contains(s.Brokers[2].Output(), "disk is nearly full")
				})
			}
			s.Logs(2, "disk is nearly full")
			s.Logs(3, "disk is nearly full")
			s.Stop()
			s.Start()
			s.Await(`^0`, "consume orders -n 1 -f %o")
			s.Eventually(func() error {
				if !errors.Is(write(), kerr.KafkaStorageError) { // a restart frees preallocated space
					return errors.New("the write was not rejected")
				}
				_, err := s.Match(1, `can be read, 0 written`, "cluster health")
				return err
			})
			s.Sluice("topic trim orders --to end --yes")
			s.Eventually(write)
		})
	}
}

// unequalDisks starts three brokers with the topic orders, whose leader has the largest disk.
func unequalDisks(t *testing.T) *rig.Site {
	s := rig.New(t, 3, cluster.Options{Overrides: []string{"sluice.disk.reserve.bytes=8388608", "sluice.balancer.enable=false"}})
	for i, b := range s.Brokers {
		s.Must(os.MkdirAll(b.DataDir(), 0o755))
		if err := cluster.MountDisk(t, b.DataDir(), []int{160, 80, 82}[i]); err != nil {
			cluster.SkipUnlessRequired(t, "this test needs root: %v", err)
		}
		t.Cleanup(b.Kill) // before the disk is unmounted
	}
	s.Start()
	s.Healthy()
	s.Sluice("topic create orders -p 1 -r 3 -c segment.bytes=2097152")
	s.Healthy()
	s.Sluice("partition leader orders/0 1")
	return s
}
