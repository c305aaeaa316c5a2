package raftdata

// EntryType says how to read an entry's data.
type EntryType int32

// The types of entries.
const (
	EntryNormal       EntryType = 0
	EntryConfChange   EntryType = 1
	EntryConfChangeV2 EntryType = 2
)

// Entry is an entry of the Raft log. A batch appears in Data only as its descriptor.
type Entry struct {
	Term, Index uint64
	Type        EntryType
	Data        []byte
}
