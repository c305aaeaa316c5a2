// Package cleaner compacts logs. It chooses a log, maps its keys to their newest offsets and writes new segments.
// The owner of the log makes them durable and swaps them in, through the Log interface.
//
// Invariants:
//
//	L1  Offsets and batch boundaries do not change, and the last record of a pass stays. With max.compaction.lag.ms
//	    an expired tombstone goes even then, and its batch stays.
//	L2  A pass covers only sealed segments below the last stable offset.
//	L3  A corrupt batch is never copied. A malformed one is kept as it is.
//	L4  A tombstone is removed only after the older records of its key. The checkpoint does not prove that, because a
//	    less compacted copy may have replaced the log. The first pass over an opened log therefore maps every tombstone.
//
// Goroutines: one from Start to Stop.
package cleaner
