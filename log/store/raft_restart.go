package store

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftproto"
)

// ForRawNode returns the value for raft.Config.Storage. It converts the results of s. In InitialState, the commit index
// also covers every configuration change in the log except the last. Raft then hands those entries out to be
// applied, as it does for any other commit.
//
// They are committed: a leader appends a change only after applying every earlier change in its log, and by the
// Log Matching Property this log equals that leader's up to the last change.
//
// Election safety depends on Raft knowing this. Only the quorums of consecutive configurations are sure to
// intersect, so a candidate may be at most one change behind its own log. Raft enforces that by not campaigning
// while a committed change is unapplied, but the stored commit index is written lazily and may not show the commit.
// This proof is read from the log itself, so no crash can keep the entries and lose the proof.
func (s *RaftStorage) ForRawNode() raft.Storage { return rawNodeStorage{s} }

type rawNodeStorage struct{ *RaftStorage }

// InitialState implements raft.Storage.
func (s rawNodeStorage) InitialState() (*pb.HardState, *pb.ConfState, error) {
	hard, conf, err := s.RaftStorage.InitialState()
	hard.Commit = max(hard.Commit, supersededConf(s.l.raft.view.Load()))
	return raftproto.FromHardState(hard), raftproto.FromConfState(conf), err
}

// Entries implements raft.Storage.
func (s rawNodeStorage) Entries(lo, hi, maxSize uint64) ([]*pb.Entry, error) {
	entries, err := s.RaftStorage.Entries(lo, hi, maxSize)
	return raftproto.FromEntries(entries), err
}

// Snapshot implements raft.Storage.
func (s rawNodeStorage) Snapshot() (*pb.Snapshot, error) {
	snap, err := s.RaftStorage.Snapshot()
	return raftproto.FromSnapshot(snap), err
}

// supersededConf is the index of the second-to-last configuration change in the log, or 0. Recovery has already
// dropped the side entries that follow a lost batch.
func supersededConf(g *journal.GroupState) uint64 {
	superseded := false
	for _, side := range slices.Backward(g.Sides) {
		if side.Kind != journal.SideConf && side.Kind != journal.SideConfV2 {
			continue
		}
		if superseded {
			return side.Index
		}
		superseded = true
	}
	return 0
}
