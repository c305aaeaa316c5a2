package store

import (
	"bytes"
	"maps"
	"path"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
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
func TestJournalWithoutTheEntryBeforeASegment(t *testing.T) {
	for _, reverted := range []bool{false, true} {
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
		for name, content := range older {
			if reverted {
				noError(t, vfs.WriteFileAtomic(fsys, name, content))
			}
		}

		s = openStore(t, testOptions(t, fsys, clk))
		if err := s.logOf(testID(1)).Offline(); kafkaproto.IsCorrupt(err) != reverted {
			t.Errorf("journal reverted: %v; offline: %v", reverted, err)
		}
		closeStore(t, s)
	}
}

// TestJournalWithoutTheLastTerm reverts the journal to before a term that has batches. If the replica is known to have
// entered that term, they can be the remains of an interrupted truncation.
func TestJournalWithoutTheLastTerm(t *testing.T) {
	for _, entered := range []bool{false, true} {
		fsys, clk := vfs.Memory(), clock.NewManual(testStart)
		s, l := replicaOf(t, fsys, clk, Config{})
		appendEntries(t, l, entriesFrom(l, 1, 1, 0, 3))
		if entered {
			_, err := l.SaveHardState(journal.HardState{Term: 2})
			noError(t, err)
		}
		closeStore(t, s)
		s, l = replicaOf(t, fsys, clk, Config{})
		older := filesWithExt(fsys, path.Join("/data", journalDir), ".wal")

		appendEntries(t, l, entriesFrom(l, 5, 2, 3, 2))
		closeStore(t, s)
		for name, content := range older {
			noError(t, vfs.WriteFileAtomic(fsys, name, content))
		}
		before := filesWithExt(fsys, l.dir, ".log")

		s = openStore(t, testOptions(t, fsys, clk))
		err := s.logOf(testID(1)).Offline()
		isKept := maps.EqualFunc(before, filesWithExt(fsys, l.dir, ".log"), bytes.Equal)
		if kafkaproto.IsCorrupt(err) == entered || isKept == entered {
			t.Errorf("term entered: %v; offline: %v; batches kept: %v", entered, err, isKept)
		}
		closeStore(t, s)
	}
}
