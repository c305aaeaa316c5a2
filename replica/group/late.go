package group

import (
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/log/raftdata"
)

// calmTicks is for how long all is told at once after a change: who does not know yet that he may vote
// would not take the lead when it is handed to him.
const calmTicks = 20

// lateCommit is a postponed append without entries.
type lateCommit struct{ to, term, index, logTerm, commit uint64 }

// canWait keeps a message that only tells a follower what is committed. Any other append to it says the
// same and takes its place, and so may a heartbeat.
func (g *Group) canWait(m *raftdata.Message) bool {
	if m.Type == raftdata.MsgHeartbeat { // its commit index is at most what the follower has acknowledged
		g.late = slices.DeleteFunc(g.late, func(l lateCommit) bool { return l.to == m.To && l.index <= m.Commit })
	}
	if m.Type != raftdata.MsgApp || g.prompt {
		return false
	}
	g.late = slices.DeleteFunc(g.late, func(l lateCommit) bool { return l.to == m.To })
	if len(m.Entries) > 0 || g.calm < calmTicks || !isReplicating(g.progressOf(m.To)) { // a probe must not wait
		return false
	}
	g.late = append(g.late, lateCommit{m.To, m.Term, m.Index, m.LogTerm, m.Commit})
	return true
}

// progressOf returns the zero value for an unknown replica.
func (g *Group) progressOf(to uint64) (p raftProgress) {
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr raftProgress) {
		if id == to {
			p = pr
		}
	})
	return p
}

// sendLate sends what could wait, if this replica leads still. With LazyCommit it leaves to the next heartbeat what that
// can replace. It cannot replace an append after an unacknowledged entry, with which Raft detects a lost message.
func (g *Group) sendLate() {
	g.late = slices.DeleteFunc(g.late, func(l lateCommit) bool {
		if !g.role.Leading || l.term != g.role.Term {
			return true
		}
		if g.lazy && g.calm >= calmTicks && g.progressOf(l.to).Match >= l.index {
			return false
		}
		g.send(raftdata.Message{Type: raftdata.MsgApp, From: g.self, To: l.to, Term: l.term, Index: l.index, LogTerm: l.logTerm, Commit: l.commit})
		return true
	})
}

// OwesCommit reports whether a follower has yet to be sent the commit index. The group needs ticks until then.
func (g *Group) OwesCommit() bool { return len(g.late) > 0 }
