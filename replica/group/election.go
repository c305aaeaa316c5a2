package group

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
)

// An election takes two syncs in series, the candidate's and a voter's, and each may outlast Raft's election timeout.
// The timeout therefore does not run while a vote is known to be waiting for a disk:
//
//	own vote not durable ──► the election timer stops, and a notice goes to the replica that waits for the vote
//	notice received      ──► a candidate stops its timer and repeats its request to the replicas that voted for it,
//	                         which stops theirs; a leader prolongs its leadership transfer
//
// A replica whose timer is stopped also ignores pre-votes, as it would under a leader's lease.
//
// A notice is a heartbeat response with Reject set, in the receiver's term. Raft ignores that field, and sends such
// responses without a sync. A healthy disk finishes before the first notice is due, and a replica that fails stops
// sending them, so neither case waits longer than Raft would.

const (
	// noticeEvery is the number of ticks between notices.
	noticeEvery = 2
	// noticeLasts is the number of ticks for which a notice or a vote shows that an election is in progress.
	// Notices are repeated without waiting for a response, so distance does not lengthen the gaps between them.
	noticeLasts = 5
	// maxNoticeTicks limits the notices for one vote, so that a hung disk cannot block an election that could be
	// repeated without it. A vote can wait for two commit rounds of several syncs each.
	maxNoticeTicks = 300
)

// election tracks the votes of the current term that wait for a disk, here or on another replica.
type election struct {
	savedAt store.Ticket // of the last write of the term and vote
	waited  int          // ticks for which that write has not been durable

	term     uint64           // to which the fields below belong
	request  raftdata.Message // this candidate's vote request
	granted  []uint64         // the replicas that voted for this one
	noticed  int              // ticks left of the last notice received
	promised int              // ticks left of the vote for another candidate, counted once it is durable

	transfer raftdata.Message // the last MsgTimeoutNow received
}

// enter discards the state of an earlier term.
func (e *election) enter(term uint64) {
	if e.term != term {
		e.term, e.request, e.granted, e.noticed, e.promised = term, raftdata.Message{}, nil, 0, 0
	}
}

// Electing reports whether an election or a leadership transfer is known to be in progress. A new campaign would void
// its votes.
func (g *Group) Electing() bool {
	e, st := &g.election, g.status()
	if st.Lead != raft.None && st.LeadTransferee == raft.None {
		return false
	}
	return st.Lead == raft.None && e.savedAt > g.durable || e.term == st.Term && e.noticed+e.promised > 0
}

// Transferring reports whether this leader rejects proposals because it is transferring its leadership.
func (g *Group) Transferring() bool { return g.status().LeadTransferee != raft.None }

// AwaitsVote reports whether a slow disk delays a vote of the current term, here or on another replica.
func (g *Group) AwaitsVote() bool {
	e, st := &g.election, g.status()
	return st.Lead == raft.None && (e.savedAt > g.durable && e.waited >= noticeEvery || e.term == st.Term && e.noticed > 0)
}

// IsNotice reports whether a message says that its sender's vote waits for a disk.
func IsNotice(m *raftdata.Message) bool { return m.Type == raftdata.MsgHeartbeatResp && m.Reject }

// observeElection records a message that Raft has just processed.
func (g *Group) observeElection(m *raftdata.Message) {
	notice := IsNotice(m)
	if !notice && m.Type != raftdata.MsgVote && m.Type != raftdata.MsgVoteResp && m.Type != raftdata.MsgTimeoutNow {
		return
	}
	e, st := &g.election, g.status()
	e.enter(st.Term)
	switch {
	case m.Type == raftdata.MsgTimeoutNow && m.Term+1 == st.Term:
		e.transfer = *m
	case m.Term != st.Term:
	case m.Type == raftdata.MsgVote && st.Vote == m.From:
		if e.promised > 0 { // a repeated request passes on a notice
			e.noticed = noticeLasts
		}
		e.promised = noticeLasts
	case m.Type == raftdata.MsgVoteResp && !m.Reject && !slices.Contains(e.granted, m.From):
		e.granted = append(e.granted, m.From)
	case notice && st.LeadTransferee == m.From:
		e.noticed = noticeLasts
	case notice && st.Lead == raft.None:
		if e.noticed = noticeLasts; st.RaftState == raft.StateCandidate {
			g.repeatRequest()
		}
	}
}

// repeatRequest keeps the replicas that voted for this candidate from starting an election of their own.
func (g *Group) repeatRequest() {
	m := g.election.request
	if m.Type != raftdata.MsgVote {
		return
	}
	for _, m.To = range g.election.granted {
		g.send(m)
	}
}

// tickRaft advances Raft's clock, unless an election waits for a disk.
func (g *Group) tickRaft() {
	e, st := &g.election, g.status()
	e.enter(st.Term)
	noticed := e.noticed > 0
	e.noticed = max(0, e.noticed-1)
	if st.Lead == raft.None && e.savedAt > g.durable {
		if e.waited++; e.waited%noticeEvery == 0 && e.waited <= maxNoticeTicks {
			g.sendNotices(st.Term)
		}
		return
	}
	e.waited, e.promised = 0, max(0, e.promised-1)
	if noticed && st.Lead == raft.None {
		return
	}
	g.rn.Tick()
	if noticed && st.LeadTransferee != raft.None {
		// Raft may have abandoned the transfer. New entries would make the transferee lose its election.
		g.rn.TransferLeader(st.LeadTransferee)
	}
}

// sendNotices notifies the replicas that wait for this one's vote or campaign.
func (g *Group) sendNotices(term uint64) {
	notify := func(to, term uint64) {
		g.send(raftdata.Message{Type: raftdata.MsgHeartbeatResp, From: g.self, To: to, Term: term, Reject: true})
	}
	if t := &g.election.transfer; t.Type == raftdata.MsgTimeoutNow && t.Term+1 == term {
		notify(t.From, t.Term)
	}
	for _, w := range g.waiting {
		for _, m := range w.responses {
			if m.GetType() == pb.MsgVoteResp && m.GetTo() != g.self && m.GetTerm() == term {
				notify(m.GetTo(), term)
			}
		}
	}
}

// Campaign begins an election now. A leader that is known is forgotten first: its lease would make the
// others refuse.
func (g *Group) Campaign() error {
	g.dropUnwritten(false)
	return g.rn.Campaign()
}

// Term returns Raft's current term. Unlike Role, it reflects the messages that were stepped since the last flush.
func (g *Group) Term() uint64 { return g.status().Term }

// KnowsLeader reports whether Raft has a leader. Like Term, it reflects the messages that were stepped since the last flush.
func (g *Group) KnowsLeader() bool { return g.status().Lead != raft.None }

// Standing tells whether this replica has asked for votes and has no majority yet: each has to be on disk
// before it is given.
func (g *Group) Standing() bool { return g.status().RaftState == raft.StateCandidate }
