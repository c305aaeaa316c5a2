package engine

import (
	"fmt"

	"github.com/sluicelog/sluice/log/raftdata"
)

// stopIfDiverged stops the replica if a leader's log contradicts one of its committed entries, which proves that the
// leader has lost acknowledged data. Raft would report the entries as matching and never repair them. The caller holds mu.
func (r *replicated) stopIfDiverged(m *raftdata.Message, after *after) bool {
	if m.Type != raftdata.MsgApp || m.To != r.self || m.Term < r.g.Role().Term {
		return false
	}
	// Logs that agree on an entry agree on all earlier ones, so only the last committed entry of the message counts.
	storage := r.p.log.RaftStorage()
	committed, index, theirs := storage.Applied(), m.Index, m.LogTerm
	if index > committed {
		return false
	}
	if n := min(uint64(len(m.Entries)), committed-index); n > 0 {
		index, theirs = m.Entries[n-1].Index, m.Entries[n-1].Term
	}
	ours, err := storage.Term(index)
	if err != nil || ours == theirs || theirs == 0 {
		return false
	}
	r.stopDiverged(fmt.Errorf("the leader has lost committed records: entry %d has term %d there and term %d here", index, theirs, ours), after)
	return true
}

// stopDiverged stops a replica whose log differs from its leader's, and keeps its files. The caller holds mu.
func (r *replicated) stopDiverged(evidence error, after *after) {
	cause := fmt.Errorf("%w; this replica is rebuilt from the leader if a majority is intact, and its files are kept "+
		"in a directory named *-lost (see `sluice docs operate/recover`)", evidence)
	after.add(func() {
		if err := r.p.log.MarkDiverged(cause); err != nil {
			r.e.log.Error("failed to mark a replica that has diverged; it stays offline until a restart; check the disk",
				"partition", r.p.tp.String(), "cause", cause.Error(), "error", err)
		}
	})
	r.die(errOffline(r.p.tp, cause), after)
}
