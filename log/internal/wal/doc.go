// Package wal is the write-ahead log of a data directory. It makes small appends to any number of segments durable
// with one sequential write and one fdatasync. log/FORMAT.md describes the files.
//
// An entry is a copy of bytes that were appended to a segment, with their position. They may still be buffered in
// memory, until Segment.Sync. The log knows nothing of offsets or Raft. Two files take turns:
//
//	standby ──► active ──► retiring ──► standby
//	            Add, Commit    checkpoint: write and sync the segments, then replace the header
//
// Invariants:
//
//	W1  Every live entry matches its segment, if that segment exists. The owner calls Release before it truncates or
//	    replaces a segment or reuses its name. Replay is therefore idempotent and cannot restore removed records.
//	W2  A file's entries stay live until their segments are synced. Files retire in the order in which they were used.
//	W3  A commit writes whole blocks that hold no live frame, so a torn write cannot harm an earlier commit. Only under
//	    a bulk load on many segments does it extend the file.
//	W4  Add and Commit never wait for a checkpoint, AwaitCheckpoint waits at most maxHold, and AwaitSpace about
//	    maxSpaceWait in a round. If there is no space, Add returns false and the owner syncs the segment.
//	W5  A failed sync is permanent. The files then stay on disk for the next start.
//	W6  If the log has a directory of its own, entries count as dead only after Pair.Advance. A copy of the log in which
//	    they are live then no longer matches the data directory, so W1 holds for every log that a start accepts.
//
// An entry may be stored compressed. A file still counts as full when its entries would fill it without compression.
//
// Lock order: the owner's locks, Log.maintenance, Log.mu or Pair.mu. Segment's methods must take none of the owner's locks.
//
// Goroutines: one for checkpoints, from Start to Stop, and workers within one. A simulation calls Maintain instead.
package wal
