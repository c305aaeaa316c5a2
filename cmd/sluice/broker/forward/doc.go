// Package forward passes batches with acks=0 from a partition's former leader to its present one. Such a producer gets
// no error, so it keeps writing to the former leader until it next refreshes its metadata, which can take ten minutes.
//
//	former leader                                   leader
//	Add ──► the partition's queue ── methodOffer ──► opens a stream
//	        one round at a time   ◄─ streamRound ──  reads each batch, waits for admission and appends
//	                              ◄─ how many it has appended
//
// The leader fetches a round, because a call is small and shares its connection with votes and heartbeats.
//
// Invariants:
//
//	F1  The former leader has authorized, metered and validated each batch. The leader only appends it, and never
//	    passes it on.
//	F2  A batch is appended at most once. It is offered again only if no broker has fetched it, or if the broker that
//	    did has reported that it was not appended.
//	F3  A partition's batches are appended in the order of Add. While its queue has any, later batches join it, also
//	    if this broker leads again.
//	F4  The queues hold memory.ForwardBytes, plus one batch for each connection, whose reader then waits.
//
// Goroutines: one task for each partition with a queue. Close drops what is left, and waits for them.
package forward
