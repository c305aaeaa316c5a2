package store

import (
	"bytes"
	"maps"
	"path"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestOnlyTheShiftedReplicaGoesOffline sends batches that do not continue a log of three records. A leader whose journal
// has lost entries must not take its followers offline.
func TestOnlyTheShiftedReplicaGoesOffline(t *testing.T) {
	for offset, want := range map[kafkaproto.Offset]bool{2: true, 4: false} {
		s, l := replicaOf(t, vfs.Memory(), clock.NewManual(testStart), Config{})
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 3))
		_, err := l.AppendEntries(entriesFrom(l, 5, 2, offset, 1))
		if err == nil || l.EndOffset() != 3 || kafkaproto.IsCorrupt(l.Offline()) != want {
			t.Errorf("batch at %d: error %v, log end %d, offline: %v", offset, err, l.EndOffset(), l.Offline())
		}
		closeStore(t, s)
	}
}

// TestJournalWithoutTheEntryBeforeASegment reverts the journal to before a non-data entry that a new segment follows.
// After a crash, that segment's indexes cover only its first batches. The evidence must outlast a start.
func TestJournalWithoutTheEntryBeforeASegment(t *testing.T) {
	for _, c := range []struct{ reverted, crashed, torn bool }{
		{}, {crashed: true}, {reverted: true}, {reverted: true, crashed: true}, {reverted: true, crashed: true, torn: true},
	} {
		fsys, clk := vfs.Memory(), clock.NewManual(testStart)
		s, l := replicaOf(t, fsys, clk, Config{})
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 3))
		closeStore(t, s)
		s, l = replicaOf(t, fsys, clk, Config{})
		older := filesWithExt(fsys, path.Join("/data", journalDir), ".wal")

		appendEntries(t, l, []Entry{{Index: 5, Term: 1, Kind: EntryLogStart, Data: journal.LogStartData(0)}})
		noError(t, l.Roll())
		appendEntries(t, l, entriesFrom(l, 5, 1, 3, 2)[1:])
		closeStore(t, s)
		if c.crashed {
			left := filesWithExt(fsys, l.dir, ".raftindex")
			s, l = replicaOf(t, fsys, clk, Config{})
			appendEntries(t, l, entriesFrom(l, 7, 1, 5, 1)[1:])
			active := l.mu.active.Path()
			closeStore(t, s)
			if content := must(vfs.ReadFile(fsys, active, 1<<20)); c.torn {
				left[active] = content[:len(content)-5]
			}
			writeBack(t, fsys, left)
		}
		if c.reverted {
			for name := range filesWithExt(fsys, path.Join("/data", journalDir), ".wal") {
				noError(t, fsys.Remove(name))
			}
			writeBack(t, fsys, older)
		}

		for start := range 2 {
			s = openStore(t, testOptions(t, fsys, clk))
			if err := s.logOf(testID(1)).Offline(); kafkaproto.IsCorrupt(err) != c.reverted {
				t.Errorf("%+v, start %d: offline: %v", c, start, err)
			}
			closeStore(t, s)
		}
	}
}

func writeBack(t *testing.T, fsys vfs.FS, files map[string][]byte) {
	t.Helper()
	for name, content := range files {
		noError(t, vfs.WriteFileAtomic(fsys, name, content))
	}
}

// TestJournalWithoutTheLastTerms reverts the journal to before two terms that have batches. If the replica is known to have
// entered both, the batches can be the remains of an interrupted truncation.
func TestJournalWithoutTheLastTerms(t *testing.T) {
	for _, c := range []struct {
		entered                        uint64
		checkpoint, flipped, isCorrupt bool
	}{
		{entered: 1, isCorrupt: true},
		{entered: 1, checkpoint: true, flipped: true, isCorrupt: true},
		{entered: 2, checkpoint: true, isCorrupt: true},
		{entered: 3, checkpoint: true},
		{entered: 3, checkpoint: true, flipped: true},
	} {
		fsys, clk := vfs.Memory(), clock.NewManual(testStart)
		s, l := replicaOf(t, fsys, clk, Config{})
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 3))
		_, err := l.SaveHardState(journal.HardState{Term: c.entered})
		noError(t, err)
		name, size := l.mu.active.Path(), l.mu.active.Size()
		closeStore(t, s)
		s, l = replicaOf(t, fsys, clk, Config{})
		older := filesWithExt(fsys, path.Join("/data", journalDir), ".wal")

		appendEntries(t, l, entriesFrom(l, 5, 2, 3, 2))
		appendEntries(t, l, entriesFrom(l, 8, 3, 5, 2))
		closeStore(t, s)
		writeBack(t, fsys, older)
		if !c.checkpoint {
			noError(t, fsys.Remove(path.Join(l.dir, "leader-epoch-checkpoint")))
		}
		before := filesWithExt(fsys, l.dir, ".log")
		if c.flipped {
			before[name][size+batch.HeaderSize] ^= 1
			writeBack(t, fsys, before)
		}

		s = openStore(t, testOptions(t, fsys, clk))
		err = s.logOf(testID(1)).Offline()
		isKept := maps.EqualFunc(before, filesWithExt(fsys, l.dir, ".log"), bytes.Equal)
		if kafkaproto.IsCorrupt(err) != c.isCorrupt || isKept != c.isCorrupt {
			t.Errorf("%+v: offline: %v; batches kept: %v", c, err, isKept)
		}
		closeStore(t, s)
	}
}
