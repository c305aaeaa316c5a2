package engine

import (
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/replica/transport"
)

const (
	// maxEarlyVotes bounds the memory of earlyVotes. A candidate repeats a request that did not fit.
	maxEarlyVotes = 4096
	// earlyVoteTicks is how long a request is kept. A candidate that still waits has sent another by then.
	earlyVoteTicks = 2 * campaignRetry
)

// earlyVotes keeps the pre-vote requests of first elections until their partitions are open here. Brokers open a new
// partition at slightly different times, so the fastest would otherwise wait for its next campaign. To Raft, a kept
// request is a delayed message.
type earlyVotes struct {
	mu   sync.Mutex
	kept map[kafkaproto.PartitionID]earlyVote
}

type earlyVote struct {
	request raftdata.Message
	age     int // in ticks
}

// keepEarlyVote takes a message for a partition that is not open.
func (e *Engine) keepEarlyVote(m *transport.Message) {
	if m.Raft.Type != raftdata.MsgPreVote || m.Raft.Term != 1 {
		return
	}

	e.early.put(m.Group, &m.Raft)
	if r := e.group(m.Group); r != nil { // It was opened meanwhile.
		e.deliverEarlyVote(r)
	}
}

// deliverEarlyVote skips a managed group, whose votes must pass managedPeers.
func (e *Engine) deliverEarlyVote(r *replicated) {
	if request, ok := e.early.take(r.p.id); ok && !r.managed {
		r.put(transport.Message{Group: r.p.id, Raft: request})
		e.enqueue(r)
	}
}

func (v *earlyVotes) put(id kafkaproto.PartitionID, m *raftdata.Message) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.kept == nil {
		v.kept = make(map[kafkaproto.PartitionID]earlyVote)
	}
	if len(v.kept) < maxEarlyVotes { // The copy has no slice, which could alias the transport's buffer.
		v.kept[id] = earlyVote{request: raftdata.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index}}
	}
}

func (v *earlyVotes) take(id kafkaproto.PartitionID) (raftdata.Message, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()

	vote, ok := v.kept[id]
	delete(v.kept, id)
	return vote.request, ok
}

func (v *earlyVotes) tick() {
	v.mu.Lock()
	defer v.mu.Unlock()

	for id, vote := range v.kept {
		vote.age++
		if vote.age > earlyVoteTicks {
			delete(v.kept, id)
		} else {
			v.kept[id] = vote
		}
	}
	if len(v.kept) == 0 {
		v.kept = nil
	}
}
