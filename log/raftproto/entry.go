package raftproto

import (
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluicelog/sluice/log/raftdata"
)

// entry holds a protobuf entry with the targets of its pointers, so that they need no allocations of their own.
type entry struct {
	proto       pb.Entry
	term, index uint64
	kind        pb.EntryType
}

func (e *entry) set(from *raftdata.Entry) *pb.Entry {
	e.term, e.index = from.Term, from.Index
	e.kind = pb.EntryType(from.Type)
	e.proto = pb.Entry{Term: &e.term, Index: &e.index, Type: &e.kind, Data: from.Data}
	return &e.proto
}

// FromEntries converts entries for Raft, with at most two allocations.
func FromEntries(entries []raftdata.Entry) []*pb.Entry {
	switch len(entries) {
	case 0:
		return nil
	case 1:
		single := new(struct {
			list  [1]*pb.Entry
			entry entry
		})
		single.list[0] = single.entry.set(&entries[0])
		return single.list[:]
	}

	list := make([]*pb.Entry, len(entries))
	backing := make([]entry, len(entries))
	for i := range entries {
		list[i] = backing[i].set(&entries[i])
	}
	return list
}

// ToEntry converts one of Raft's entries.
func ToEntry(e *pb.Entry) raftdata.Entry {
	return raftdata.Entry{Term: e.GetTerm(), Index: e.GetIndex(), Type: raftdata.EntryType(e.GetType()), Data: e.GetData()}
}

// ToEntries converts Raft's entries.
func ToEntries(entries []*pb.Entry) []raftdata.Entry {
	if len(entries) == 0 {
		return nil
	}

	list := make([]raftdata.Entry, len(entries))
	for i, e := range entries {
		list[i] = ToEntry(e)
	}
	return list
}

// EntrySize returns the size of an entry's protobuf encoding, which Raft counts against its limits.
func EntrySize(e *raftdata.Entry) int {
	const tag = 1
	size := 3*tag + protowire.SizeVarint(uint64(e.Type)) + protowire.SizeVarint(e.Term) + protowire.SizeVarint(e.Index)
	if e.Data != nil {
		size += tag + protowire.SizeBytes(len(e.Data))
	}
	return size
}
