package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/journal"
)

// Survivor is a replica whose partition has lost the majority that it needs.
type Survivor struct {
	Replica uint64   // its id
	Others  []uint64 // the voters beside it: they are given up
	// End is the first offset that is lost, if there was anything: what was acknowledged from there on stood
	// on the others alone.
	End kafkaproto.Offset
}

// Survive tells what a replica would go on with as the only voter of its partition, and with do makes it that,
// durably. All that is in the log counts as committed then. None of the others may come back with what it
// has: together they would go on as another partition of the same name.
func (s *Store) Survive(tp kafkaproto.TopicPartition, do bool) (Survivor, error) {
	s.mu.Lock()
	l := s.mu.names[tp]
	s.mu.Unlock()
	if l == nil {
		return Survivor{}, fmt.Errorf("no log of %s exists in this directory", tp)
	}
	id, err := l.Replica()
	if err = errors.Join(err, l.Offline()); err != nil {
		return Survivor{}, fmt.Errorf("force a quorum for %s: %w", tp, err)
	}
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	g, ok := s.journal.Group(l.id)
	if !ok || !replicated(g.Conf.State) || id == 0 {
		return Survivor{}, fmt.Errorf("%s has no other replicas: it needs no majority", tp)
	}
	voters := slices.Concat(g.Conf.State.Voters, g.Conf.State.VotersOutgoing)
	slices.Sort(voters)
	out := Survivor{Replica: id, End: l.EndOffset(),
		Others: slices.DeleteFunc(slices.Compact(voters), func(v uint64) bool { return v == id })}
	if len(out.Others) == 0 || !do {
		return out, nil
	}
	g = g.Clone()
	g.HardState.Term = pastGap(g.HardState.Term) // the others may have held later elections (S15)
	if err := l.forceQuorumLocked(g, id); err != nil {
		return Survivor{}, fmt.Errorf("force a quorum for %s: %w", tp, err)
	}
	return out, nil
}

// RaiseTerms durably raises the Raft terms of recovered logs to at least the given ones. It must precede StartReplica.
func (s *Store) RaiseTerms(terms map[kafkaproto.PartitionID]uint64) error {
	var raised []*Log
	var records []journal.Record
	for _, l := range s.Logs() {
		if g, ok := s.journal.Group(l.id); ok && g.HardState.Term < terms[l.id] {
			raised = append(raised, l)
			records = append(records, journal.Record{Group: l.id, Body: journal.HardState{Term: terms[l.id], Commit: g.HardState.Commit}})
		}
	}
	if err := s.journalCommit(records); err != nil {
		return fmt.Errorf("raise the terms of recovered partitions: %w", err)
	}
	for _, l := range raised {
		l.refreshView()
	}
	return nil
}

// forceQuorumLocked makes the whole log a snapshot whose only voter is id. No entry records that change, so a new
// replica that replayed the log would still count the lost voters. The caller holds dirMu and mu.
func (l *Log) forceQuorumLocked(g *journal.GroupState, id uint64) error {
	if l.mu.active.Size() > 0 { // the retained Raft log starts at a segment boundary
		if err := l.rollLocked(l.store.steady.Millis()); err != nil {
			return err
		}
	}
	if err := l.syncLocked(); err != nil {
		return err
	}
	if err := l.syncEpochs(); err != nil {
		return err
	}
	// A replica that never received an entry still needs a snapshot with a nonzero index and term.
	mark, term := l.mu.mark, max(g.LastTerm(), 1)
	mark.Index = max(mark.Index, 1)
	remote, start := g.RemoteAt(l.mu.lastIndex)
	start = max(start, l.StartOffset(), g.LogStart())
	err := l.store.journalCommit([]journal.Record{
		{Group: l.id, Body: journal.HardState{Term: max(g.HardState.Term, term) + 1, Commit: g.HardState.Commit}},
		{Group: l.id, Body: journal.Snap{Index: mark.Index, Term: term, NextOffset: mark.Offset,
			LogStart: start, Conf: journal.ConfState{Voters: []uint64{id}},
			Remote: remote.Pointer, LocalStart: evictedTo(start, l.FirstStored())}},
		{Group: l.id, Body: mark},
	})
	if err != nil {
		return err
	}
	l.mu.lastIndex, l.mu.mark = mark.Index, mark
	l.refreshView()
	return nil
}
