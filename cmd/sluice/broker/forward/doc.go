// Package forward passes batches with acks=0 from a partition's former leader to its present one. Such a producer gets
// no error, so it keeps writing to the former leader for minutes, or until its connection breaks.
//
//	former leader                                   leader
//	Add ──► a queue for each      ── methodOffer ──► opens a stream
//	        partition; its head   ◄─ streamRound ──  reads each batch, waits for admission and appends
//	        joins the next round  ◄─ how many it has appended of each partition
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
//	F4  The queues hold memory.ForwardBytes, plus one request for each connection, whose reader then waits.
//	F5  A leader gets one round at a time, so any number of partitions takes one of the calls and streams that it allows.
//
// Goroutines: one task for each partition with a queue, and one for each leader with a round.
// Close drops what is left, and waits for them.
package forward
