// Package group is one partition on several nodes: raft's RawNode over the partition's log, as a state
// machine that its driver steps. It has no goroutine, clock or socket; the disk is the log's.
//
//	Propose --> Log.Reserve --> raft --> MsgStorageAppend --> Log.AppendEntries
//	                             ^  |                              | ticket
//	Step (from peers) -----------+  +--> Output.Messages           v
//	Observe(Synced) <------------------------------------ committer's group sync
//	    |                           +--> committed entries --> Output.HighWatermark, configuration
//	    +--> answers to peers, own acknowledgement
//
// raft sees descriptors of batches, never batches: the payload is written once, to the segment, and
// peers get it from the client's request while that lasts, else from there. Term is the leader epoch, commit the high watermark.
//
// Invariants:
//
//	P1  Nothing that rests on a write leaves before the write is durable: votes, acknowledgements and
//	    the leader's own count wait for the ticket of their storage message, in order, also when that
//	    message wrote nothing.
//	P2  A batch that comes from a peer is checked (whole, CRC, offset, epoch) before raft hears of it.
//	P3  The high watermark never goes back, and never passes what is written here. It may pass what is synced
//	    here, where a majority of others has synced it.
//	P4  A leader is Ready once its no-op is committed; before that its high watermark may trail what the
//	    leader before it has shown.
//	P5  A write that failed (full disk) holds up all storage messages behind it, until it is repeated
//	    with success; batches that wait so are copied, since their buffers are not ours.
//	P6  Who refuses a vote says what is committed, and the candidate learns it. A leader that has removed
//	    itself may have written more than the replicas that stay, and one of those that does not know of the
//	    removal needs its vote: each would wait for the other for good.
//	P7  A leader's heartbeats say where its log is to begin. A replica that lacks disk space deletes what is
//	    below, as far as it is committed: the entry that says so stands behind those that find no room, and is
//	    not even committed where no disk has any.
//	P8  The election timeout does not run while a vote is known to be waiting for a disk (election.go).
//	P9  Entries that a replica could not write are dropped when it loses their leader, so that they never hold up an
//	    election. Raft sees that as a restart of the replica (full.go).
//
// Raft's protobuf types do not leave this package: its API has the values of package raftdata, which convert.go converts.
// Inside it, only storage messages and their responses stay in Raft's form. Read their fields with the getters.
//
// # Raft's storage contract
//
// With AsyncStorageWrites, Raft leaves these rules to the application. They add to P1 and P5, and package store
// states the log's half. contract_test.go and membership_test.go test them.
//
//   - A storage message is written in this order: term and vote, snapshot, entries. A retry skips what was done.
//   - A candidate requests votes only after its term is durable. Terms and votes may overtake blocked entries.
//   - The commit index is stored lazily and covers only entries that are already in the log. After a restart, every
//     configuration change but the last counts as committed (store.RaftStorage.ForRawNode has the proof).
//   - A configuration change is applied only after its entry is durable. If the result was not stored before a crash,
//     the change is applied again.
//   - A snapshot reaches Raft only after its files are durable, and never with a term above its message's.
//
// The driver holds one lock around every call of a Group, and hands Output on without it.
package group
