package group

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// calmTicks is for how long all is told at once after a change: who does not know yet that he may vote
// would not take the lead when it is handed to him.
const calmTicks = 20

// lateCommit is a postponed append without entries.
type lateCommit struct{ to, term, index, logTerm, commit uint64 }

// canWait keeps a message that only tells a follower what is committed. Any other append to it says the
// same, and takes its place.
func (g *Group) canWait(m *pb.Message) bool {
	if m.Type != pb.MsgApp || g.prompt {
		return false
	}
	g.late = slices.DeleteFunc(g.late, func(l lateCommit) bool { return l.to == m.To })
	if len(m.Entries) > 0 || g.calm < calmTicks || !g.replicates(m.To) {
		return false
	}
	g.late = append(g.late, lateCommit{m.To, m.Term, m.Index, m.LogTerm, m.Commit})
	return true
}

// replicates tells whether entries flow to a replica without waiting for its answers: one that is being
// probed needs each message.
func (g *Group) replicates(to uint64) (yes bool) {
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr raftProgress) {
		yes = yes || id == to && isReplicating(pr)
	})
	return yes
}

// sendLate sends what could wait, if this replica leads still.
func (g *Group) sendLate() {
	for _, l := range g.late {
		if g.role.Leading && l.term == g.role.Term {
			g.send(pb.Message{Type: pb.MsgApp, From: g.self, To: l.to, Term: l.term, Index: l.index, LogTerm: l.logTerm, Commit: l.commit})
		}
	}
	g.late = g.late[:0]
}
