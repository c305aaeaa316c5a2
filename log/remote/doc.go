// Package remote writes and reads a partition's data objects and manifests. ../FORMAT.md describes both formats.
//
//	| batches, in chunks | table: chunks, aborted transactions | key index: postings | key index: filters |
//
// An Inspector derives the entries of a lost manifest from the objects.
//
// The functions that take a context wait for the store. Clients read through a Reader, which never waits: it returns
// what is cached, or starts a download and returns a segment.PendingError.
//
//	pointer ──► manifest ──► table ──► chunk        memory, within the budget
//	                    └──► filters ──► postings   filters also on disk
//
// Invariants:
//
//	RM1  Every byte is verified before use. The pointer has the manifest's CRC, the manifest those of the table and the
//	     filters, and the table those of the chunks. Each block of postings has its own.
//	RM2  Memory is reserved before a download starts. Nothing is kept per object outside the caches.
//	RM3  A download is independent of the request that started it, and concurrent readers share it.
//	RM4  A download waits for memory for a bounded time, whatever other readers do. Read-ahead never delays it.
//
// Goroutines: one per download, which Reader.Close cancels and waits for.
package remote
