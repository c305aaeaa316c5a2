package group

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/log/raftdata"
)

// status is raft.BasicStatus without pointers.
type status struct {
	raft.SoftState
	Term, Vote, Commit      uint64
	Applied, LeadTransferee uint64
}

// status does not allocate, because the compiler inlines BasicStatus and no pointer leaves this function.
func (g *Group) status() status {
	st := g.rn.BasicStatus()
	return status{
		SoftState: st.SoftState, Term: st.GetTerm(), Vote: st.GetVote(), Commit: st.GetCommit(),
		Applied: st.Applied, LeadTransferee: st.LeadTransferee,
	}
}

// stepRaft gives Raft its own copy of a message.
func (g *Group) stepRaft(m *raftdata.Message) error { return g.rn.Step(fromMessage(m)) }

// proposeEntry replaces RawNode.Propose, which leaves the entry's type unset and so makes Raft count a smaller size for it.
func (g *Group) proposeEntry(data []byte) error {
	return g.stepRaft(&raftdata.Message{
		Type: raftdata.MessageType(pb.MsgProp), From: g.self, Entries: []raftdata.Entry{{Data: data}},
	})
}

// setEntryTypes gives a type to the empty entry that Raft appends for a new leader, so that it has the same size in
// Raft's memory as when it is read from the log.
func setEntryTypes(entries []*pb.Entry) {
	for _, e := range entries {
		if e.Type == nil {
			e.Type = pb.EntryNormal.Enum()
		}
	}
}
