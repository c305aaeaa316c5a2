package raftdata

import "github.com/sluicelog/sluice/log/journal"

// Snapshot describes the files that replace a prefix of the Raft log.
type Snapshot struct {
	Data     []byte // an encoded store.SnapshotRef
	Metadata SnapshotMetadata
}

// SnapshotMetadata names the last entry that a snapshot covers, and the configuration at that entry.
type SnapshotMetadata struct {
	ConfState   journal.ConfState
	Index, Term uint64
}
