// Package store keeps all logs of one data directory. It owns appends, Raft's storage, recovery and the order of
// syncs. The packages under log/internal own the rest:
//
//	segments    a log's list of segments, with its size, write times, pins and deletion guard
//	reader      reads by offset, time and key, and aborted transactions; read.go and lookup.go forward to it
//	retention   which segments have expired; retention.go deletes them
//	commit      commit rounds: one sync for all logs written since the last round (committer.go)
//	wal         the write-ahead log (wal.go), and its pairing with a directory of its own (wal_dir.go)
//	headers     the cache of recent batch headers, which lets checkpoints be rare (checkpointer.go)
//	pace        rate limits, and the priority of commits over other disk I/O (priority.go)
//	cleaner     compaction (cleaner.go, swap.go)
//	indexer     key indexes (indexer.go)
//
// An append moves the end offset. A commit round moves the synced offset and reports Event{Synced}. The engine then
// advances the high watermark and calls Commit, which completes transactions.
//
// Reads for clients may use remote segments, and then fail with a segment.PendingError or segment.ErrUnavailable.
// Neither takes the log offline. Everything else, ReadEntries included, uses local segments only.
//
// # Files
//
//	LOCK                         held while the broker runs
//	sluice.format                "version: N", the directory's format
//	journal/, wal/               see log/journal and log/internal/wal
//	cleaner-offset-checkpoint    Kafka's: how far each log is compacted
//	scrub-checkpoint             how far the scrub is, or since when it rests (scrub_checkpoint.go)
//	orders-0/                    the files of log/FORMAT.md, and:
//	  <end>.producers                 producer state at that log end; <end>.snapshot is Kafka's
//	  <base>.<pos>.cut                bytes that recovery truncated, kept for the operator
//	  leader-epoch-checkpoint.window  the epochs before the retained Raft log
//	  <local start>.<pointer>.remote  a second copy of the pointer to the objects (remote_marker.go)
//	  *.swap                          a snapshot that is being staged
//	  damaged, forgetful              mark a corrupt replica, or one that lost its journal
//
// # Invariants
//
//	S1  Offsets are dense at append.
//	S2  A failed write leaves files, indexes, producer state and offsets unchanged.
//	S3  The synced offset covers only bytes that are synced, in the segment or in the write-ahead log.
//	S4  Recovery truncates nothing below the recovery point. Corruption or a missing file there takes that log offline.
//	S5  The log start only rises, and is durable before it is visible.
//	S6  A journal record is durable before the bytes that depend on it are written, renamed or removed.
//	S7  Reads do not take the writer's lock.
//	S8  A failed sync is never retried: the whole directory stops.
//	S9  Each batch in the retained Raft log has one index, counted over batches and non-data entries.
//	S10 A reader can advance from every offset to the log end, also after compaction.
//	S11 A key index is used only if it matches its segment. No append waits for one.
//	S12 Existing bytes of a segment change only after releaseWAL.
//	S13 A batch is buffered in memory (log/internal/tail) only if it is not acknowledged before a sync.
//	S14 A segment that has not expired is deleted only below the end of a committed Tiered pointer (evict.go). The
//	    pointer and the new local start are durable first, and OnRemote has received the pointer.
//	S15 A log that may have lost committed records durably begins a term above all that it has used, before its next
//	    append. It skips salvage.TermGap terms, unless the journal knows them all, as after an outage.
//	S16 Files that no client has requested, and whose number or size grows with the logs, pass admit first
//	    (housekeeping.go). They never use up the reserve.
//
// Lock order: Log.remote.mu, Store.mu, janitor.sealing, Log.dirMu, Log.keys.mu, Log.mu, Log.prod, the segments' own. The locks of
// packages commit, wal and segments come after Log.mu. Observers are called without locks. Only StartSolo holds the
// mu of several logs, in the order of their names.
//
// Open starts and Close ends all goroutines: the committer, the write-ahead log's checkpoints, the janitor (sealing, checkpoints of logs, retention, removal, free
// space), page cache eviction, the indexer, stall detection, the cleaner and the scrubber.
//
// # Raft
//
// A log is either single-replica (StartSolo, Append, DeleteRecords) or replicated (StartReplica, until StopReplica).
// The caller holds the Raft group's lock for all writes. rawnode_test.go is a small, complete driver.
//
//	start             OpenLog, Observe, StartReplica; RaftStorage with AsyncStorageWrites and no proposal forwarding
//	propose           Reserve, then Step with DescribeBatch; Unreserve if Raft drops the proposal
//	MsgStorageAppend  SaveHardState, InstallSnapshot, AppendEntries; the responses wait for the last ticket, in order
//	MsgStorageApply   SaveConf for each configuration change, then CommitEntries
//	MsgApp            ReadEntries; drop the message if the batches differ from their descriptors
//	send a snapshot   Export, ReadAt, Close; nothing is deleted or compacted in between
//	receive one       Stage, Write, Finish, Step(MsgSnap); then InstallSnapshot at its MsgStorageAppend, or Discard
//
// A failed AppendEntries keeps the entries before the failure and may be repeated. RaftStorage behaves like
// raft.MemoryStorage, and keeps these rules across crashes (contract_test.go, rules_test.go, snapshot_test.go):
//
//   - Recovery finds a prefix of the log that includes every entry whose ticket was reported as synced.
//   - FirstIndex-1 <= Applied <= commit index <= LastIndex. The commit index may fall back at a restart. The stored
//     configuration includes exactly the changes up to Applied. The term is at least the last entry's, and a vote
//     counts only in the term it was cast in.
//   - FirstIndex moves only past entries that are committed, applied and durable on this replica.
//   - A truncation is durable before the entries that replace it are written. No recovery point from before it
//     reaches the journal after it.
//   - A snapshot's index, configuration, offsets and producer state all describe the same entry.
//   - Installing a snapshot leaves the whole old log or the whole new one.
//   - A power loss can keep any prefix of the records of one journal append, so each prefix is a valid state.
//   - A configuration that no entry produced (Survive) reaches new replicas by snapshot.
package store
