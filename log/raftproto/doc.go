// Package raftproto converts entries, snapshots and configurations between the values of package raftdata and the Raft
// library's protobuf types. Only the log's Raft storage and package group may import it.
//
// Invariants:
//
//	RP1  A conversion to protobuf sets every scalar field. An unset field would be left out of the encoding, which changes
//	     stored and sent bytes, and the size by which Raft fills a message.
//	RP2  A result shares no scalar field with its input. It does share data and lists of replicas, which nothing modifies.
//
// Goroutines: none.
package raftproto
