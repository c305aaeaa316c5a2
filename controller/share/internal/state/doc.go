// Package state is the share coordinator's state machine, with its records and the messages between brokers.
// controller/share/FORMAT.md describes the bytes.
//
// The state of a share partition is one head and any number of pages. Each is a full snapshot under its own key, so
// compaction bounds the topic. The coordinator does not interpret the runs in them.
//
// Invariants:
//
//	S1  Open and Reset assign a new state epoch, and only requests with the current one read pages or write.
//	S2  Open fails for a leader epoch below the stored one.
//	S3  A write that is repeated or delayed changes nothing.
//	S4  Every prefix of the log is a valid state: pages are written before the head that covers them, and deleted
//	    after the head that no longer does.
//
// Goroutines: none.
package state
