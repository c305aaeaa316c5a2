// Package memory is the process-wide budget for decoding and decompression. SetLimit divides the
// budget into shares, and code reserves from a share before it allocates. docs/memory.md describes
// the limits that result.
//
// The budget cannot deadlock because reservations are ordered:
//
//	Requests -> Reads -> SmallBatches or LargeBatches
//
// A goroutine that holds a reservation may wait only for a later share. A reservation never grows:
// a holder that needs more releases it and reserves again. A reservation larger than its whole
// share is granted when the share is otherwise unused, so every size can make progress.
//
// Requests is the only share whose holders wait for clients. Its callers therefore use
// ReserveContext with a deadline.
//
// The package starts no goroutines.
package memory
