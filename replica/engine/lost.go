package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
)

// ErrLostEntries marks a replica that no longer has Raft state that it has acknowledged.
var ErrLostEntries = errors.New("the replica has lost acknowledged Raft entries")

// forgetIfComplete removes the files of replaced replicas once the metadata counts the local replica as an intact voter.
func (e *Engine) forgetIfComplete(s *Spec) {
	id := s.replicaOn(e.self)
	if id != 0 && !slices.Contains(s.Lost, id) && !slices.ContainsFunc(s.Adding, func(m Replica) bool { return m.ID == id }) {
		e.store.ForgetDamaged(s.ID)
	}
}

// replaceCorrupt removes all open corrupt replicas that have a successor at once, because a lost disk leaves thousands.
func (e *Engine) replaceCorrupt(specs []Spec) error {
	var ids []kafkaproto.PartitionID
	for i := range specs {
		if p := e.ByID(specs[i].ID); p != nil && p.Damaged() && !p.isReplica(specs[i].replicaOn(e.self)) {
			ids = append(ids, p.id)
		}
	}
	return e.store.ReplaceLogs(e.withdraw(ids...)...)
}

// Keep is Delete for a replica whose files stay until the operator removes them.
func (e *Engine) Keep(id kafkaproto.PartitionID) error {
	p := e.ByID(id)
	if p == nil {
		return nil
	}
	e.withdraw(id)
	return e.store.KeepLog(p.log)
}

// withholdLost takes the log offline if the metadata marks the local replica as lost. The files stay as they are.
func (e *Engine) withholdLost(s *Spec, l *store.Log, self uint64) bool {
	if !slices.Contains(s.Lost, self) {
		return false
	}

	const outlook = "re-replicated if a majority is intact, and otherwise needs `sluice recover` (see `sluice docs operate/recover`)"
	if !e.reportedLoss.Swap(true) {
		e.log.Warn("this broker has lost its previous data directory, for example with a removed volume; " +
			"its replicas are offline: each is " + outlook)
	}
	l.Withhold(fmt.Errorf("%w with its broker's previous data directory; it is %s", ErrLostEntries, outlook))
	return true
}

// stopIfRolledBack stops the replica if a message proves that its state is older than what it has acknowledged. A leader
// caps the commit index of a heartbeat at the last index that the follower has acknowledged in the leader's term. The
// follower had synced both that entry and that term. The caller holds mu.
func (r *replicated) stopIfRolledBack(m *raftdata.Message, after *after) bool {
	if m.Type != raftdata.MsgHeartbeat || m.To != r.self || m.Commit == 0 {
		return false
	}
	term, last := r.g.Role().Term, r.g.Tail()
	if m.Term < term || m.Term == term && (m.Commit <= last || m.Commit <= r.g.Commit()) {
		return false
	}
	cause := fmt.Errorf("%w, as in an older copy of the data directory: it is at index %d in term %d, but has acknowledged "+
		"index %d in term %d", ErrLostEntries, last, term, m.Commit, m.Term)
	after.add(func() { r.p.log.MarkCorrupt(cause) })
	r.die(errOffline(r.p.tp, cause), after)
	return true
}

// managedPeers screens the messages of managed Raft groups.
type managedPeers struct {
	mayVoteWith func(kafkaproto.NodeID) bool
	located     sync.Map // the replica ids whose broker was passed to Know
}

// admit reports whether Raft may see a message. It also records the sender's broker: a replica that was down while the
// leader got a new id can learn that id only from the log that this leader sends.
func (g *managedPeers) admit(p *Partition, from kafkaproto.NodeID, m *raftdata.Message) bool {
	if _, known := g.located.LoadOrStore(m.From, true); !known {
		p.Know([]Replica{{ID: m.From, Node: from}})
	}
	election := m.Type == raftdata.MsgPreVote || m.Type == raftdata.MsgPreVoteResp || m.Type == raftdata.MsgVote || m.Type == raftdata.MsgVoteResp
	return !election || g.mayVoteWith == nil || g.mayVoteWith(from)
}

// openLog opens the log of this broker's replica. A directory of an earlier replica is taken away: what
// was removed from the partition is no part of it any more, whatever it holds.
func (e *Engine) openLog(s *Spec) (*store.Log, error) {
	self := s.replicaOn(e.self)
	if slices.Contains(s.Lost, self) || slices.ContainsFunc(s.Adding, func(m Replica) bool { return m.ID == self }) {
		e.store.NoteUnidentified(s.ID, s.TP) // Only a replica that is open can be reported and replaced.
	}
	l, err := e.store.OpenLog(s.ID, s.TP, s.Config)
	if err != nil || len(s.Replicas) == 0 {
		return l, err
	}
	if e.withholdLost(s, l, self) {
		return l, nil
	}
	was, err := l.Replica()
	if kafkaproto.IsCorrupt(err) && self != 0 && len(s.Replicas) > 1 {
		return l, l.CondemnReplica(self, err)
	}
	if err != nil || self == 0 || was == self {
		return l, err
	}
	if was != 0 {
		e.log.Info("removing the data of an earlier replica", "partition", s.TP.String(), "replica", was, "now", self)
		if err := e.store.ReplaceLog(s.ID); err != nil {
			return nil, err
		}
		if l, err = e.store.OpenLog(s.ID, s.TP, s.Config); err != nil {
			return nil, err
		}
	}
	return l, l.SetReplica(self)
}
