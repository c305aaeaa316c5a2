package store

import (
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/raftdata"
)

// ConfIndex returns the index at which the stored configuration took effect: that of its entry or snapshot, or 0 for the
// initial configuration of an empty log.
func (s *RaftStorage) ConfIndex() uint64 { return s.l.raft.view.Load().Conf.Index }

// ConfEntries returns the configuration changes in the log after an index. It does not read the disk.
func (s *RaftStorage) ConfEntries(after uint64) []raftdata.Entry {
	var entries []raftdata.Entry
	for _, side := range s.l.raft.view.Load().Sides {
		switch {
		case side.Index <= after:
		case side.Kind == journal.SideConf:
			entries = append(entries, raftdata.Entry{Type: raftdata.EntryConfChange, Index: side.Index, Term: side.Term, Data: side.Data})
		case side.Kind == journal.SideConfV2:
			entries = append(entries, raftdata.Entry{Type: raftdata.EntryConfChangeV2, Index: side.Index, Term: side.Term, Data: side.Data})
		}
	}
	return entries
}
