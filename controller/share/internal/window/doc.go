// Package window is the delivery state machine of one share partition. It is pure: the caller supplies the time,
// the contents of the log and the outcome of writes.
//
//	                  Admit                Acquire              accept, gap
//	log ──► (blocked by its key) ──► available ──► acquired ───────────────────────────────► finished
//	                                     ▲            │ reject, delivery limit                  ▲
//	                                     └────────────┴──────────► awaiting its dead letter ────┘
//	                           release, lock expiry                                    Archive
//
// The window stores only unfinished offsets, as runs of equal state. Every other offset below its end is finished.
// Keys and header delays are not persisted: a restored window admits its unfinished records from the log again.
//
// Invariants:
//
//	W1  An offset has at most one owner, and a finished offset never becomes available again.
//	W2  No offset is acquired before it was admitted, or before its delay or backoff has passed.
//	W3  Under key order a record stays blocked until the outcome of its predecessor is durable.
//	W4  A rejected acknowledgement changes nothing.
//	W5  Storing any prefix of a checkpoint's pages, without its head, loses no unfinished offset.
//	W6  With Policy.HoldKeys, a keyed record that is locked in a checkpoint is not acquired from the restored window
//	    before that lock ends.
//
// Goroutines: none. A Window is not safe for concurrent use.
package window
