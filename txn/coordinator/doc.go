// Package coordinator is the transaction coordinator: one pure machine for each partition of
// __transaction_state, on the runtime of package coord.
//
//	InitProducerId ───────┐
//	AddPartitions/Offsets ┤► Machine ──► record of the transactional id ──► committed ──► answer
//	EndTxn ───────────────┤     ▲                                              │
//	timeouts ─────────────┘     │ Marked: these partitions have their marker   ▼
//	                            └────────────── markers to the leaders ◄── Work (decided, durable)
//
//	Empty ──► Ongoing ──► PrepareCommit ──► CompleteCommit ──┐
//	  │          │  └───► PrepareAbort ───► CompleteAbort ───┤
//	  │          ▼                ▲                          ▼
//	  │       (fenced, timed out) ┘              Ongoing, or InitProducerId
//
// Each change writes the whole state of the transactional id as one record in Kafka's format
// (TransactionLogKey, TransactionLogValue), so that replay is: the last record counts.
//
// Invariants:
//
//	T1  A decision is committed before its first marker leaves: Work is an answer like any other, and is
//	    held until what it tells of is committed.
//	T2  A decision never changes. Markers go out until each partition has one; only then is the
//	    transaction complete and the next one can begin.
//	T3  Each end bumps the epoch (KIP-890), whatever the client's version where the coordinator ends it:
//	    the marker's epoch is above that of every write of the transaction, so that a late write, end or
//	    marker meets nobody's transaction but its own.
//	T4  A partition is in the record before a write to it is let through (A4): the answer to AddPartitions
//	    waits for the commit.
//	T5  A prepared transaction is ended by the word of its owner or of an operator, by no timeout and no
//	    new producer (two-phase commit).
//	T6  The same calls give the same records and answers.
//	T7  A token, the pair that a prepared transaction was written with, names that one alone: who ends a
//	    transaction by its token ends no other, and is told the same each time.
//	T8  Where StateTopic is relaxed a power cut takes two things alone: how a transaction ended of which it may
//	    take all records too, and that all markers are written. The rest is synced before it is told: who has
//	    which epoch, what is in a transaction, what is prepared and how that ends. So no epoch ever writes for
//	    two transactions, and all that a partition can have open is known; Reconcile ends what is over. Old
//	    clients keep their epoch, so that all of theirs is synced.
//	T9  Only its producer commits a transaction that does not wait for a second phase. A client's marker never
//	    ends a part of a running transaction (client_marker.go).
//	T10 After an unclean recovery of the log, the next new instance of a producer gets a new producer id, because
//	    partitions may have seen higher epochs of the old one.
//	T11 A request that is rejected as stale changes no response, record or deadline of the current producer.
//
// Goroutines: none.
package coordinator
