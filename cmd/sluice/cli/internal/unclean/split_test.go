package unclean

import (
	"bytes"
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

// transact writes a record of a producer's transaction.
func (w *world) transact(l *store.Log, id kafkaproto.ProducerID, sequence int32) {
	builder := batch.NewBuilder(batch.BuilderOptions{Producer: &batch.Producer{ID: id, BaseSequence: sequence}, Transactional: true})
	builder.Add(batch.Record{Value: []byte("v")})
	b, err := builder.Build()
	w.must(err)
	w.write(l, b)
}

func (w *world) write(l *store.Log, b batch.Batch) {
	_, err := l.Append(b, store.AppendOptions{})
	w.must(err)
	w.must(l.Flush())
	l.Commit(l.EndOffset())
}

// Three transactions have committed, and the bucket has the first record of each. That is all of producer 0. The surviving
// copy has the rest of 1 with its marker, and the second of three records of 2.
func TestRecoveryEndsTransactionsThatACopyCuts(t *testing.T) {
	for crashAt := 0; crashAt < 200; crashAt += 13 {
		w := &world{T: t, rand: rand.New(rand.NewPCG(1, 1)), disks: make(map[kafkaproto.NodeID]*vfs.PowerFS), bucket: new(remotetest.Bucket)}
		m, disk := &bucket.Manifest{Partition: inBucket(testID), State: bucket.Tiered, End: 3}, w.disk(nil)
		w.withLog(disk, func(l *store.Log) {
			for id := range kafkaproto.ProducerID(3) {
				w.transact(l, id, 0)
				m.Crossing = append(m.Crossing, bucket.Crossing{Producer: id, First: kafkaproto.Offset(id), Committed: true, Whole: id == 0})
			}
			w.transact(l, 1, 1)
			w.write(l, batch.Control(batch.Commit, 0, 1, 0, 0))
			w.transact(l, 2, 1)
			m.Name, m.Epochs = bucket.Name{Term: uint64(l.Term()), Counter: 1}, []bucket.Epoch{{Epoch: l.Term()}}
		})
		w.disks[1] = w.disk(w.read(disk, ""))
		w.withLog(disk, func(l *store.Log) {
			for id := range kafkaproto.ProducerID(3) {
				w.write(l, batch.Control(batch.Commit, 0, id, 0, 0))
			}
			u, err := l.Uploadable(0, m.End, 1<<20, nil)
			w.must(err)
			o, err := remote.PutObject(t.Context(), w.bucket, m.Partition, m.Name, remote.Input{Next: u.Next, Scan: u.Scan})
			w.must(err)
			m.Objects = []bucket.Object{o}
		})
		_, err := remote.PutManifest(t.Context(), w.bucket, m)
		w.must(err)
		w.facts.Bucket, err = ReadBucket(t.Context(), w.bucket, []kafkaproto.PartitionID{testID})
		w.must(err)
		served := w.served(w.recover(crashAt))
		if len(served) != 8 || !bytes.Equal(served[6][batch.HeaderSize:], batch.Control(batch.Commit, 0, 0, 0, 0)[batch.HeaderSize:]) ||
			!bytes.Equal(served[7][batch.HeaderSize:], batch.Control(batch.Abort, 0, 2, 0, 0)[batch.HeaderSize:]) || served[7].Header().ProducerID != 2 {
			t.Fatalf("crash at %d: the log has %d batches, and must end with a commit of 0 and an abort of 2", crashAt, len(served))
		}
		w.withLog(w.disks[1], func(l *store.Log) {
			m, err = remote.GetManifest(t.Context(), w.bucket, m.Partition, l.Remote())
			w.must(err)
		})
		if aborted, err := remote.ReadAborted(t.Context(), w.bucket, m.Partition, m.Objects[0]); err != nil || len(aborted) != 1 || aborted[0].ProducerID != 2 {
			t.Fatalf("crash at %d: the object lists %+v as aborted: %v", crashAt, aborted, err)
		}
	}
}
