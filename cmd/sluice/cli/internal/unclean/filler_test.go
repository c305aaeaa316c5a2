package unclean

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func worldWithoutDisks(t *testing.T) *world {
	return &world{T: t, rand: rand.New(rand.NewPCG(1, 1)), disks: make(map[kafkaproto.NodeID]*vfs.PowerFS)}
}

// TestReplacedFillerIsSetAside has a mirror's filler that reached no other replica. The next leader accepted records at its offsets.
func TestReplacedFillerIsSetAside(t *testing.T) {
	w := worldWithoutDisks(t)
	var common files
	var end kafkaproto.Offset
	w.disks[1] = w.disk(nil)
	w.withLog(w.disks[1], func(l *store.Log) {
		w.append(l)
		common = w.read(w.disks[1], "")
		_, err := l.Append(batch.Filler(l.EndOffset(), 99), store.AppendOptions{})
		w.must(err)
		w.must(l.Flush())
	})
	w.disks[2] = w.disk(common)
	w.withLog(w.disks[2], func(l *store.Log) {
		for range 5 {
			w.append(l)
		}
		end = l.EndOffset()
	})

	if s := w.recover(0); s.Broker != 2 || s.End != end || len(s.SetAside) != 1 {
		t.Errorf("broker 2 has committed records up to %d, but the step is %+v", end, s)
	}
}

func (w *world) batchBeforeGap() batch.Batch {
	builder := batch.NewBuilder(batch.BuilderOptions{LeaderEpoch: 1})
	builder.Add(batch.Record{Key: []byte("k"), Value: []byte("v")})
	b, err := builder.Build()
	w.must(err)
	return b
}

// diskWithGap has a set-aside copy with a record of epoch 1 at offset 0, and a gap of compaction up to 6.
func (w *world) diskWithGap() *vfs.PowerFS {
	const dir = "t-0.0123456789abcdef0123456789abcdef-damaged"
	w.isCompacted = true
	disk := w.disk(nil)
	w.withLog(disk, func(*store.Log) {})
	f := w.read(disk, "")
	f.remove("t-0/")
	f[fmt.Sprintf("%s/%020d.log", dir, 0)], f[fmt.Sprintf("%s/%020d.log", dir, 6)] = w.batchBeforeGap(), nil
	disk = w.disk(f)
	w.must(segment.WriteMetadata(disk, dataDir+"/"+dir, testID.Topic))
	w.must(disk.SyncFS(dataDir))
	return disk
}

// TestFillerAgreesWithTheBucket recovers a log whose leader changed within its last gap. A second recovery must keep the new records.
func TestFillerAgreesWithTheBucket(t *testing.T) {
	m := &bucket.Manifest{Name: bucket.Name{Term: 2, Counter: 2}, State: bucket.Backup, End: 6,
		Epochs: []bucket.Epoch{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 3}}}
	up := Uploaded{Manifest: m, Pointer: bucket.Pointer{State: m.State, Manifest: m.Name, End: m.End}}
	for _, c := range []struct{ expired, withoutBucket bool }{{}, {expired: true}, {withoutBucket: true}} {
		w := worldWithoutDisks(t)
		w.disks[1] = w.diskWithGap()
		if !c.withoutBucket {
			w.facts.Bucket = map[kafkaproto.PartitionID]Uploaded{testID: up}
		}
		p, dirs := w.plan(map[kafkaproto.NodeID]vfs.FS{1: w.disks[1]})
		w.must(p.Apply(dirs, time.Time{}))
		w.must(dirs[0].Close())

		var end kafkaproto.Offset
		w.withLog(w.disks[1], func(l *store.Log) {
			w.append(l)
			end = l.EndOffset()
			if c.expired {
				w.must(l.DeleteRecords(5))
			}
		})
		f := w.read(w.disks[1], "")
		if c.expired {
			f.remove(fmt.Sprintf("t-0/%020d.", 0))
		}

		w.facts.Bucket = map[kafkaproto.PartitionID]Uploaded{testID: up}
		p, _ = w.plan(map[kafkaproto.NodeID]vfs.FS{1: w.disk(f)})
		if s := p.Steps[0]; s.End != end {
			t.Errorf("%+v: the log ends at %d, but the step is %+v", c, end, s)
		}
	}
}

// TestRestoredFillerAgreesWithTheBucket restores such a log from its backup. A recovery must keep the records that are not uploaded yet.
func TestRestoredFillerAgreesWithTheBucket(t *testing.T) {
	w := worldWithoutDisks(t)
	first := w.batchBeforeGap()
	m := &bucket.Manifest{Name: bucket.Name{Term: 2, Counter: 2}, State: bucket.Backup, End: 6,
		Objects: []bucket.Object{{Name: bucket.Name{Term: 2, Counter: 1}, Next: 6, Bytes: int64(len(first))}},
		Epochs:  []bucket.Epoch{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 3}}}
	w.disks[1] = w.disk(nil)
	s, err := store.Open(store.Options{FS: w.disks[1], Dir: dataDir, Manual: true})
	w.must(err)
	w.must(s.RaiseFormat(feature.Newest()))
	l, err := s.OpenLog(testID, testTP, store.Config{RetentionAge: -1, RetentionBytes: -1})
	w.must(err)
	w.must(l.Seed(store.Seed{Replica: 1, Voters: 1, Term: 10_002, Manifest: m,
		Scan: func(_ bucket.Object, visit func(batch.Batch) error) error { return visit(first) }}))
	w.must(s.Close())

	var end kafkaproto.Offset
	w.withLog(w.disks[1], func(l *store.Log) {
		w.append(l)
		end = l.EndOffset()
	})
	w.facts.Bucket = map[kafkaproto.PartitionID]Uploaded{testID: {Manifest: m, Pointer: m.Pointer(0)}}
	if p, _ := w.plan(map[kafkaproto.NodeID]vfs.FS{1: w.disks[1]}); p.Steps[0].End != end {
		t.Errorf("the log ends at %d, but the step is %+v", end, p.Steps[0])
	}
}
