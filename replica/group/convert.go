package group

import (
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/raftproto"
)

// fromMessage converts a message for Raft. The result must not be reused: Raft may keep it, and its responses point to its
// fields. One allocation holds the message and the targets of its pointers.
func fromMessage(m *raftdata.Message) *pb.Message {
	p := &struct {
		message                                                  pb.Message
		kind                                                     pb.MessageType
		reject                                                   bool
		to, from, term, logTerm, index, commit, vote, rejectHint uint64
	}{
		kind: pb.MessageType(m.Type), reject: m.Reject, to: m.To, from: m.From, term: m.Term,
		logTerm: m.LogTerm, index: m.Index, commit: m.Commit, vote: m.Vote, rejectHint: m.RejectHint,
	}
	p.message = pb.Message{
		Type: &p.kind, Reject: &p.reject, To: &p.to, From: &p.from, Term: &p.term,
		LogTerm: &p.logTerm, Index: &p.index, Commit: &p.commit, Vote: &p.vote, RejectHint: &p.rejectHint,
		Entries: raftproto.FromEntries(m.Entries), Context: m.Context,
	}
	if m.Snapshot != nil {
		p.message.Snapshot = raftproto.FromSnapshot(*m.Snapshot)
	}
	return &p.message
}

// toMessage converts a message that Raft addresses to another replica.
func toMessage(m *pb.Message) raftdata.Message {
	out := raftdata.Message{
		Type: raftdata.MessageType(m.GetType()), Reject: m.GetReject(), To: m.GetTo(), From: m.GetFrom(), Term: m.GetTerm(),
		LogTerm: m.GetLogTerm(), Index: m.GetIndex(), Commit: m.GetCommit(), Vote: m.GetVote(), RejectHint: m.GetRejectHint(),
		Entries: raftproto.ToEntries(m.GetEntries()), Context: m.GetContext(),
	}
	if snap := m.GetSnapshot(); snap != nil {
		out.Snapshot = new(raftproto.ToSnapshot(snap))
	}
	return out
}

// fromConfChange converts a configuration change for Raft. It sets every scalar field, because the encoding is stored.
func fromConfChange(cc raftdata.ConfChangeV2) *pb.ConfChangeV2 {
	out := &pb.ConfChangeV2{Transition: new(pb.ConfChangeTransition(cc.Transition))}
	for _, c := range cc.Changes {
		out.Changes = append(out.Changes, &pb.ConfChangeSingle{Type: new(pb.ConfChangeType(c.Type)), NodeId: new(c.NodeID)})
	}
	return out
}

// parseConfChange decodes an entry with a configuration change of either version.
func parseConfChange(e raftdata.Entry) (raftdata.ConfChangeV2, error) {
	var decoded interface {
		proto.Message
		pb.ConfChangeI
	} = new(pb.ConfChangeV2)
	if e.Type == raftdata.EntryConfChange {
		decoded = new(pb.ConfChange)
	}
	if err := proto.Unmarshal(e.Data, decoded); err != nil {
		return raftdata.ConfChangeV2{}, err
	}

	v2 := decoded.AsV2()
	cc := raftdata.ConfChangeV2{Transition: raftdata.ConfChangeTransition(v2.GetTransition())}
	for _, c := range v2.GetChanges() {
		cc.Changes = append(cc.Changes, raftdata.ConfChangeSingle{Type: raftdata.ConfChangeType(c.GetType()), NodeID: c.GetNodeId()})
	}
	return cc, nil
}

// MarshalSnapshot encodes the header of a snapshot stream.
func MarshalSnapshot(s raftdata.Snapshot) ([]byte, error) {
	return proto.Marshal(raftproto.FromSnapshot(s))
}

// ParseSnapshot decodes what MarshalSnapshot wrote.
func ParseSnapshot(data []byte) (raftdata.Snapshot, error) {
	var s pb.Snapshot
	if err := proto.Unmarshal(data, &s); err != nil {
		return raftdata.Snapshot{}, err
	}
	return raftproto.ToSnapshot(&s), nil
}
