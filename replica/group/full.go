package group

import (
	"math"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
)

// A replica's responses, votes included, wait for the entries that it could not write (P5), and Raft counts those entries
// as part of its log. On a full disk it could therefore neither vote nor follow a leader with a shorter log. So it
// restarts Raft from storage, which forgets them.
//
// That is safe because Raft tolerates a crash at any time, and the restart produces exactly the state after one: it
// happens only while everything written is durable, and nothing that was not written has been acknowledged (P1).

// abstainTicks is how long a leader that has resigned does not campaign, unless a successor commits. It covers two
// successors that resign too, as can happen with seven voters.
const abstainTicks = 200

// fullDisk is what a group needs to get past a full disk.
type fullDisk struct {
	lacksSpace                    func() bool
	electionTicks, heartbeatTicks int

	blockedIn  uint64 // the term in which the first blocked write failed
	superseded bool   // a snapshot has arrived since that write; the leader sends no other while blocked entries hold the responses
	abstain    int    // ticks left without pre-votes
}

// makeRoom deletes what the leader's log no longer has (P7).
func (g *Group) makeRoom(m *raftdata.Message) {
	if m.Index > math.MaxInt64 || kafkaproto.Offset(m.Index) <= g.log.StartOffset() ||
		g.blockEr == nil && (g.full.lacksSpace == nil || !g.full.lacksSpace()) {
		return
	}
	if st := g.status(); st.Lead == m.From && st.Term == m.Term {
		g.log.Obsolete(kafkaproto.Offset(m.Index))
	}
}

// lastWritten identifies the content of the log, by the Log Matching Property.
func (g *Group) lastWritten() entryKey {
	st := g.log.RaftStorage()
	last, _ := st.LastIndex() // it never fails
	term, _ := st.Term(last)
	return entryKey{last, term}
}

// notePartialWrite takes a ticket for the entries that a failed write may have left in the log.
func (g *Group) notePartialWrite() {
	if t, err := g.log.AppendEntries(nil); err == nil { // otherwise the log is offline
		g.last = t
	}
}

// dropUnwritten forgets the blocked entries if their leader is gone, or if it or they are being replaced (P9).
func (g *Group) dropUnwritten(replaced bool) {
	if len(g.blocked) == 0 {
		return
	}
	if st := g.status(); replaced || g.full.superseded || st.Lead == raft.None || st.Term > g.full.blockedIn {
		g.restart()
	}
}

// Resign makes a leader a follower that votes but does not campaign for a while, so that a replica with a shorter log
// can be elected. It reports false, and changes nothing, while a write is not durable.
func (g *Group) Resign() bool {
	if !g.role.Leading || !g.restart() {
		return false
	}
	g.full.abstain = abstainTicks
	return true
}

// CanResign reports whether all of Raft's state is stored, apart from the blocked entries.
func (g *Group) CanResign() bool {
	st := g.status()
	return g.last <= g.durable && g.ConfDurable() && st.Term == g.hard.Term && st.Vote == g.hard.Vote &&
		g.staged == nil && g.Excluded() == 0 && len(g.proposed) == 0 && g.log.Offline() == nil
}

// restart replaces the RawNode by one that knows only what is stored. It reports false if more than the blocked entries
// would be lost.
func (g *Group) restart() bool {
	if !g.CanResign() {
		return false
	}
	rn, err := g.newRawNode()
	if err != nil {
		return false
	}
	g.answerDurable()
	if end := g.log.EndOffset(); len(g.blocked) > 0 {
		g.log.Unreserve(end)
		if g.out.Dropped = true; g.out.Truncated < 0 || end < g.out.Truncated {
			g.out.Truncated = end
		}
	}
	g.rn, g.blocked, g.held, g.blockEr, g.late = rn, nil, nil, nil, nil
	g.tail, _ = g.log.RaftStorage().LastIndex() // it never fails
	g.role.Leader, g.role.Leading = raft.None, false
	g.roleMoved()
	return true
}
