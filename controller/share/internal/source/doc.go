// Package source reads a partition's log for a share partition.
//
//	Scan     log ──► window.Admit        which offsets hold something to deliver, and when
//	Relink   log ──► window.Relink       the next records of hot keys
//	Collect  window.Offer ──► Records    the bytes of a ShareFetch response
//	Letters  window.Dead ──► batch       dead letters
//
// Without a filter, key order or delay header, Scan decodes only batches with gaps and Collect returns file ranges.
// Otherwise batches are decoded within the budget of package memory, and a response holds only the acquired records.
//
// Invariants:
//
//	R1  No record that fails a view's filter leaves this package.
//	R2  Scan and Collect stop after a bounded amount of work, and repeated calls make progress.
//	R3  At a record with an unknown schema a call fails with selector.ErrUnknownSchema, and leaves its batch untouched.
//
// Goroutines: none. A Reader is not safe for concurrent use.
package source
