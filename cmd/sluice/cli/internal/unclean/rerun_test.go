package unclean

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

func (f files) remove(prefix string) {
	maps.DeleteFunc(f, func(name string, _ []byte) bool { return strings.HasPrefix(name, prefix) })
}

func TestRerunKeepsALastBatchThatIsNewerThanTheJournal(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 0))}
	disk := w.disk(nil)
	w.withLog(disk, w.append)
	older := w.read(disk, "journal")
	var end kafkaproto.Offset
	w.withLog(disk, func(l *store.Log) {
		w.append(l)
		end = l.EndOffset()
	})

	f := w.read(disk, "")
	f.remove("journal/")
	maps.Copy(f, older)
	f["t-0/damaged"] = []byte("a scrub has failed\n")
	for operations := 0; operations < 300; operations += 5 {
		w.disks = map[kafkaproto.NodeID]*vfs.PowerFS{1: w.disk(f)}
		if s := w.recover(operations); s.Start != 0 || s.End != end || len(w.served(s)) != 2 {
			t.Fatalf("after a power loss at operation %d, the offsets %d to %d are kept, want 0 to %d", operations, s.Start, s.End, end)
		}
	}
}

func TestRerunOfASkippedPartitionListsItsLostSegment(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 0))}
	disk := w.disk(nil)
	w.withLog(disk, func(l *store.Log) {
		for range 12 {
			w.append(l)
		}
	})
	f := w.read(disk, "")
	for _, prefix := range []string{"journal/", "t-0/00000000000000000000.", "t-0/replica"} {
		f.remove(prefix)
	}

	disks := map[kafkaproto.NodeID]vfs.FS{1: w.disk(f)}
	w.facts.Bucket = map[kafkaproto.PartitionID]Uploaded{testID: {Unlisted: 1000}}
	p, dirs := w.plan(disks)
	if p.Steps[0].Broker >= 0 {
		t.Fatalf("the partition is not skipped: %+v", p.Steps[0])
	}
	w.must(dirs[0].beginChanges(p, true)) // as for another partition
	w.must(dirs[0].endChanges())
	w.must(dirs[0].Close())

	w.facts.Bucket = nil
	p, _ = w.plan(disks)
	if s := p.Steps[0]; s.Start == 0 || len(s.Lost) != 1 || s.Lost[0].Start != 0 || s.Lost[0].End != s.Start {
		t.Errorf("the plan keeps the offsets from %d on, and lists %v as lost", s.Start, s.Lost)
	}
}

func TestBatchWithACorruptEpochDoesNotOutrankTheRecoveredLog(t *testing.T) {
	for _, hasEpochs := range []bool{true, false} {
		w := &world{T: t, rand: rand.New(rand.NewPCG(1, 0))}
		disk := w.disk(nil)
		w.withLog(disk, func(l *store.Log) {
			w.append(l)
			w.append(l)
		})
		f := w.read(disk, "")
		data := f["t-0/00000000000000000000.log"]
		first, err := batch.First(data)
		w.must(err)
		batch.Batch(data[len(first):]).SetLeaderEpoch(0xff01)
		if !hasEpochs {
			f.remove("t-0/leader-epoch-checkpoint")
		}

		for operations := 0; operations < 300; operations += 5 {
			w.disks = map[kafkaproto.NodeID]*vfs.PowerFS{1: w.disk(f)}
			if s := w.recover(operations); s.Start != 0 || s.End != first.NextOffset() {
				t.Fatalf("after a power loss at operation %d, the offsets %d to %d are kept", operations, s.Start, s.End)
			}
			var end kafkaproto.Offset
			w.withLog(w.disks[1], func(l *store.Log) {
				w.append(l)
				end = l.EndOffset()
			})
			if s := w.recover(0); s.Start != 0 || s.End != end || s.Directory != "t-0" {
				t.Fatalf("after a power loss at operation %d, a later recovery keeps %d to %d of %s", operations, s.Start, s.End, s.Directory)
			}
		}
	}
}

func TestLaggingEpochCheckpointRefutesNoBatch(t *testing.T) {
	w := &world{T: t, rand: rand.New(rand.NewPCG(1, 0))}
	disk := w.disk(nil)
	w.withLog(disk, w.append)
	f := w.read(disk, "")
	lagging := f["t-0/leader-epoch-checkpoint"]
	f.remove("journal/")

	var end kafkaproto.Offset
	disk = w.disk(f)
	w.withLog(disk, func(l *store.Log) {
		if w.append(l); !salvage.Separates(1, uint64(l.Term())) {
			t.Fatalf("the term after a lost journal is %d", l.Term())
		}
		end = l.EndOffset()
	})

	aside, dir := make(files), "t-0."+strings.Repeat("a", 32)+damagedSuffix
	for name, data := range w.read(disk, "t-0") {
		aside[strings.Replace(name, "t-0", dir, 1)] = data
	}
	aside[dir+"/leader-epoch-checkpoint"] = lagging
	w.disks = map[kafkaproto.NodeID]*vfs.PowerFS{1: w.disk(aside)}
	if s := w.recover(0); s.Start != 0 || s.End != end {
		t.Errorf("the offsets %d to %d are kept, want 0 to %d", s.Start, s.End, end)
	}
}
