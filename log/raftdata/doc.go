// Package raftdata defines Raft's messages, entries, snapshots and configuration changes as plain values.
//
// The Raft library's own types have pointer fields, so == compares addresses and a copy shares its fields with the
// original. The transport, the engine and the log use these types instead. Packages raftproto and group convert them.
// Hard state and configurations are journal.HardState and journal.ConfState.
//
// Invariants:
//
//	RD1  Each constant has the number that Raft gives it. These numbers are stored and sent.
//	RD2  A copy shares only slices and Message.Snapshot with the original. Nothing modifies their contents.
//
// Goroutines: none.
package raftdata
