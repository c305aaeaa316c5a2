package store

import "github.com/sluicelog/sluice/kafkaproto"

// This file supports readers that derive state from a log's records and must follow retention and compaction.

// TrackRemovals returns a function that reports whether a record read after this call is certain to be readable
// still: the log start has not passed it, and neither compaction nor a snapshot has replaced its segment. The
// function keeps no file open.
func (l *Log) TrackRemovals() (retained func(off kafkaproto.Offset) bool) {
	then := l.list.View()
	return func(off kafkaproto.Offset) bool {
		now := l.list.View() // Objects are never compacted, so it does not matter which one holds the record.
		return off >= l.StartOffset() && then.Holding(off) == now.Holding(off) && then.IsRemote(off) == now.IsRemote(off)
	}
}

// FirstStored is the first offset that ReadEntries can read. It is below the log start while a segment with
// deleted records is still on disk.
func (l *Log) FirstStored() kafkaproto.Offset {
	if segs := l.list.Local(); len(segs) > 0 {
		return segs[0].BaseOffset()
	}
	return l.StartOffset()
}

// FirstUndecided is the offset below which Aborted knows the outcome of every transaction. Unlike LastStable it
// can be below the log start.
func (l *Log) FirstUndecided() kafkaproto.Offset {
	return min(l.listedTo(), kafkaproto.Offset(l.openTxn.Load()))
}

// EverReplicated reports whether the log is or was in the replicated form, in which another broker may have led it.
func (l *Log) EverReplicated() bool {
	if l.raft.on.Load() {
		return true
	}
	g, ok := l.store.journal.Group(l.id)
	return ok && g.Conf.Index > 0 // StopReplica leaves an empty configuration at the last index
}

// GuardDeletion sets the function that is called before the segments below upTo are deleted. It returns the offset
// below which they may be deleted now, and must not block. A guard that holds segments back calls RetryDeletion when
// it is done with them. The guard is ignored while the disk is low on space; nil removes it.
func (l *Log) GuardDeletion(guard func(upTo kafkaproto.Offset) kafkaproto.Offset) {
	l.list.GuardDeletion(guard)
}

// RetryDeletion schedules a retention pass over the log.
func (l *Log) RetryDeletion() { l.retainSoon() }
