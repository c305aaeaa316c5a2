package engine

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/log/raftdata"
)

// maxEarlyRetries is how often a replica campaigns ahead of Raft's election timeout until it next sees a leader. Early
// retries are deterministic, so two candidates that disagree on their order could split every vote. Raft's randomized
// timeout breaks that tie.
const maxEarlyRetries = 3

// election is what came of the votes that this replica has asked for. Two that stand at once may both be refused:
// raft has them wait for one to two seconds then, in case of votes that are still under way. As brokers know who of
// them lives, they know that none is, and whose turn is next.
type election struct {
	term    uint64
	refused []uint64 // replicas that have voted for another
	lostAt  int      // the tick at which it was seen to be lost; 0: it may still be won
	retries int      // early retries since this replica last saw a leader
	prompts prompts
}

// prompts counts the terms in which a lagging candidate made this replica campaign, since it last saw a leader. Such a
// candidate prompts all other voters at once, so they could split every vote.
type prompts struct {
	term  uint64
	count int
}

// allow reports whether the replica may campaign early in a term.
func (p *prompts) allow(term uint64) bool {
	if p.term != term {
		p.term, p.count = term, p.count+1
	}
	return p.count <= maxEarlyRetries
}

// hearRefusal takes note of a vote that went to another. The caller holds mu.
func (x *election) hearRefusal(m *raftdata.Message) {
	if m.Type != raftdata.MsgVoteResp || !m.Reject {
		return
	}
	if x.term != m.Term {
		*x = election{term: m.Term, retries: x.retries, prompts: x.prompts}
	}
	if !slices.Contains(x.refused, m.From) {
		x.refused = append(x.refused, m.From)
	}
}

// standAgain has this replica ask for votes anew when those that it asked for can't make a majority any more: at
// once when it is the first of those that live, else some ticks later, so that the others do not stand with it. The
// caller holds mu.
func (r *replicated) standAgain() {
	x := &r.election
	if r.g.Role().Leader != 0 {
		x.retries, x.prompts = 0, prompts{}
	}
	if !r.g.Standing() || x.term != r.g.Term() || x.retries >= maxEarlyRetries || r.g.AwaitsVote() {
		return
	}
	voters := r.g.Conf().Voters
	open := 0
	for _, id := range voters {
		if node, known := r.nodes[id]; known && !slices.Contains(x.refused, id) && r.e.lives(node) {
			open++
		}
	}
	if open > len(voters)/2 {
		x.lostAt = 0
		return
	}
	if x.lostAt == 0 {
		x.lostAt = r.ticks
	}
	var roundTrip time.Duration
	for _, n := range *r.voters.Load() {
		if r.e.lives(n) {
			roundTrip = max(roundTrip, r.e.distances.of(n))
		}
	}

	before := 0
	for _, n := range *r.voters.Load() {
		if n == r.e.self {
			break
		}
		// A replica that rejected the vote is alive, even if its broker's heartbeats do not arrive.
		if r.e.lives(n) || slices.ContainsFunc(x.refused, func(id uint64) bool { return r.nodes[id] == n }) {
			before++
		}
	}
	// Candidates learn of the split up to a round trip apart, and a pre-vote travels for half of one.
	step := 2 + ticksOf(roundTrip*3/2)
	if r.ticks-x.lostAt >= step*before {
		x.lostAt = 0
		x.retries++
		_ = r.g.Campaign() // refused when this replica is no voter
	}
}
