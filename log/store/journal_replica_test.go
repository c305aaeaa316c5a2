package store

import (
	"bytes"
	"path"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// replicaAfterSnapshot returns the disk of a stopped replica whose Raft log starts after entry 5.
func replicaAfterSnapshot(t *testing.T) vfs.FS {
	t.Helper()
	n := &scripted{t: t, id: 1, fs: vfs.PowerLoss(1)}
	n.open(journal.ConfState{Voters: []uint64{1, 2, 3}})
	noError(t, n.l.SetReplica(1))

	term := uint64(2)
	snapshot := &pb.SnapshotMetadata{Index: new(uint64(5)), Term: &term, ConfState: &pb.ConfState{Voters: []uint64{1, 2, 3}}}
	noError(t, n.ApplySnapshot(&pb.Snapshot{Data: []byte("old"), Metadata: snapshot}))
	for index := uint64(6); index < 9; index++ {
		noError(t, n.Append([]*pb.Entry{{Index: &index, Term: &term, Data: []byte("new")}}))
	}
	closeStore(t, n.s)
	return n.fs
}

// TestReplicaOpensWithAPartOfItsJournal corrupts the journal at many positions. What precedes them describes a Raft log
// that the new journal does not continue.
func TestReplicaOpensWithAPartOfItsJournal(t *testing.T) {
	lost := 0
	for at := 0; ; at += 7 {
		fsys := replicaAfterSnapshot(t)
		name := path.Join("/data", journalDir, must(fsys.ReadDir(path.Join("/data", journalDir)))[0].Name())
		file := must(vfs.ReadFile(fsys, name, 1<<30))
		if at >= len(bytes.TrimRight(file, "\x00")) {
			break
		}
		file[at] ^= 0xff
		noError(t, vfs.WriteFileAtomic(fsys, name, file))

		s := openStore(t, testOptions(t, fsys, clock.NewManual(testStart)))
		if l := s.logOf(testID(1)); s.JournalLost() && l.Offline() == nil {
			lost++
			if l.EndOffset() != 8 || l.HighWatermark() != 8 || !l.forgetful.Load() {
				t.Errorf("byte %d: the log ends at %d, with the high watermark %d; forgetful: %t", at, l.EndOffset(), l.HighWatermark(), l.forgetful.Load())
			}
		}
		closeStore(t, s)
	}
	if lost < 10 {
		t.Errorf("only %d positions cost the journal", lost)
	}
}
