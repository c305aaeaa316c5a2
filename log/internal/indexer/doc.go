// Package indexer maintains key indexes: tables in memory for active segments, and files for sealed ones. Package
// keyindex has their formats.
//
// Invariants:
//
//	I1  A table covers only committed batches, so a truncation never reaches it.
//	I2  No append waits for an index. Hashes that an append leaves only save a later read.
//
// Lock order: Log.mu, the writer's lock that Source.Active takes, notedKeys.mu.
//
// Goroutines: one from Start to Stop. A simulation calls Pass instead.
package indexer
