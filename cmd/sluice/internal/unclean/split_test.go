package unclean

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Producers 0 and 1 have committed. The bucket has the only record of 0, and the first of two records of 1.
func TestRecoveryAbortsSplitTransactions(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 1)), disks: make(map[kafkaproto.NodeID]*vfs.PowerFS), bucket: new(remotetest.Bucket)}
	m, disk := &bucket.Manifest{Partition: inBucket(testID), State: bucket.Tiered}, w.disk(nil)
	w.withLog(disk, func(l *store.Log) {
		w.disks[1] = w.disk(w.read(disk, ""))
		for id := range kafkaproto.ProducerID(2) {
			builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: id}, Transactional: true})
			builder.Add(batch.Record{Value: []byte("v")})
			b, err := builder.Build()
			w.must(err)
			b.SetBaseOffset(m.End)
			b.SetLeaderEpoch(l.Term())
			m.Name = bucket.Name{Term: uint64(l.Term()), Counter: m.Name.Counter + 1}
			o, err := remote.PutObject(t.Context(), w.bucket, m.Partition, m.Name, remote.Input{
				Base: m.End, Next: m.End + 1, Scan: func(visit func(batch.Batch) error) error { return visit(b) },
			})
			w.must(err)
			m.Crossing = append(m.Crossing, bucket.Crossing{Producer: id, First: m.End, Committed: true, Whole: id == 0})
			m.Objects, m.End, m.Epochs = append(m.Objects, o), m.End+1, []bucket.Epoch{{Epoch: l.Term()}}
		}
	})
	_, err := remote.PutManifest(t.Context(), w.bucket, m)
	w.must(err)
	w.facts.Bucket, err = ReadBucket(t.Context(), w.bucket, []kafkaproto.PartitionID{testID})
	w.must(err)
	if s := w.recover(0); s.End != 4 || !strings.Contains(s.Note, splitNote) {
		t.Fatalf("the step is %+v", s)
	}
	w.withLog(w.disks[1], func(l *store.Log) {
		m, err = remote.GetManifest(t.Context(), w.bucket, m.Partition, l.Remote())
		w.must(err)
	})
	for id, o := range m.Objects {
		if aborted, err := remote.ReadAborted(t.Context(), w.bucket, m.Partition, o); err != nil || len(aborted) != id {
			t.Errorf("the object of producer %d lists %+v as aborted: %v", id, aborted, err)
		}
	}
}
