package raftproto

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
)

// FromHardState converts a term, vote and commit index for Raft.
func FromHardState(h journal.HardState) *pb.HardState {
	return &pb.HardState{Term: &h.Term, Vote: &h.Vote, Commit: &h.Commit}
}

// FromConfState converts a configuration for Raft.
func FromConfState(c journal.ConfState) *pb.ConfState {
	return &pb.ConfState{
		Voters: c.Voters, VotersOutgoing: c.VotersOutgoing,
		Learners: c.Learners, LearnersNext: c.LearnersNext,
		AutoLeave: new(c.AutoLeave),
	}
}

// ToConfState converts Raft's configuration.
func ToConfState(c *pb.ConfState) journal.ConfState {
	return journal.ConfState{
		Voters: c.GetVoters(), VotersOutgoing: c.GetVotersOutgoing(),
		Learners: c.GetLearners(), LearnersNext: c.GetLearnersNext(),
		AutoLeave: c.GetAutoLeave(),
	}
}

// FromSnapshot converts a snapshot for Raft.
func FromSnapshot(s raftdata.Snapshot) *pb.Snapshot {
	return &pb.Snapshot{Data: s.Data, Metadata: &pb.SnapshotMetadata{
		ConfState: FromConfState(s.Metadata.ConfState), Index: new(s.Metadata.Index), Term: new(s.Metadata.Term),
	}}
}

// ToSnapshot converts Raft's snapshot.
func ToSnapshot(s *pb.Snapshot) raftdata.Snapshot {
	meta := s.GetMetadata()
	return raftdata.Snapshot{Data: s.GetData(), Metadata: raftdata.SnapshotMetadata{
		ConfState: ToConfState(meta.GetConfState()), Index: meta.GetIndex(), Term: meta.GetTerm(),
	}}
}
