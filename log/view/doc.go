// Package view serves one partition of a view topic: the records of a source partition that match a filter. A view
// has the offsets, timestamps and leader epochs of its source and stores no records.
//
//	source  | x . . | . a b . c | . . . | . b a . | . . . |    batches; letters match, x is deleted
//	view              | a b   c |         | b a |              rebuilt where records are left out
//	            ^ start                         ^ end
//
//	Fetch ---> cache: where can the next match be? ---> source: read, decompress, match ---> batches
//	             ^------------------------------------------'
//	memo and start ---> views/<topic id>-<partition>.view      log/FORMAT.md
//
// Records and ends follow from the replica's log alone. The cache (cache.go, memo.go) and the key indexes (plan.go)
// only rule offsets out; a match is always confirmed by reading it. The start depends on deleted records, so every
// replica finds it before it deletes segments (retention.go), and falls back to 0 if it cannot (start.go).
//
// Invariants:
//
//	V1  A view returns what a consumer of the source would keep if it applied the filter itself, with the
//	    same offsets, at both isolation levels.
//	V2  No empty batch and no control batch is returned: clients stall or fail on either. A batch in which
//	    every record matches is returned unchanged.
//	V3  The end is the offset after the last visible match in the log, or the start if there is none. Until
//	    it is known, Fetch reports the source's end.
//	V4  The start is the offset after the last deleted committed match, or 0. A consumer that has read every
//	    match is therefore never out of range, whichever replica leads and whatever local state is lost.
//	V5  Transactions are resolved here: read_committed returns no aborted record and needs no list of them.
//	V6  A call stops at the first batch boundary after its Budget is spent, and repeated calls finish.
//	V7  The cache of a partition is bounded, whatever the source holds.
//	V8  A batch that cannot be decoded counts as a match, and fetching it is an error.
//	V9  A call that needs a batch with an unknown schema ends unfinished, and caches nothing about that batch.
//
// This package starts no goroutine. Timers of the Set's clock save state and scan segments that are due for
// deletion; Set.Close waits for them.
package view
