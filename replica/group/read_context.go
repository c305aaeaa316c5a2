package group

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/log/raftdata"
)

// A leader numbers the ReadIndex requests of its term. A heartbeat's context is the number of the latest open request, and
// a follower echoes it. Raft panics if a response has a shorter context, or if a quorum reports a number that it never sent.
//
// Only the leader interprets a context. Leaders of release 0.13 and earlier send other numbers, so a follower must
// accept any.

// readContextSize is the size of Raft's little-endian request number.
const readContextSize = 8

// readContext is the highest request number that this replica has sent as the leader of a term.
type readContext struct{ term, number uint64 }

// noteHeartbeat records the context of a heartbeat that Raft sends. The numbers of a term never decrease.
func (c *readContext) noteHeartbeat(m *raftdata.Message) {
	if len(m.Context) == readContextSize {
		*c = readContext{term: m.Term, number: binary.LittleEndian.Uint64(m.Context)}
	}
}

// checkReadContext rejects a heartbeat response whose context Raft would count although this leader has not sent it,
// and a request without the entry in which Raft expects its context.
func (g *Group) checkReadContext(m *raftdata.Message) error {
	if m.Type == raftdata.MsgReadIndex && len(m.Entries) == 0 {
		return fmt.Errorf("ReadIndex request for %s has no context", g.log.TP())
	}
	if m.Type != raftdata.MsgHeartbeatResp || len(m.Context) == 0 {
		return nil
	}
	st := g.status()
	otherTerm := m.Term != 0 && m.Term != st.Term // Raft processes a message without a term in any term
	if st.RaftState != raft.StateLeader || otherTerm {
		return nil
	}

	if len(m.Context) != readContextSize {
		return fmt.Errorf("heartbeat response for %s has a context of %d bytes, want %d", g.log.TP(), len(m.Context), readContextSize)
	}
	var sent uint64
	if g.reads.term == st.Term {
		sent = g.reads.number
	}
	if number := binary.LittleEndian.Uint64(m.Context); number > sent {
		return fmt.Errorf("heartbeat response for %s confirms read %d, but the leader of term %d has sent only %d",
			g.log.TP(), number, st.Term, sent)
	}
	return nil
}
