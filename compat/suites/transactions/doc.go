// Package transactions has clients write, read and copy records in transactions, notes all that they see, and
// checks it against what is promised. Who starts the brokers, and what happens to them meanwhile, is its callers'
// affair, as with package history.
//
//	writers ──send, poll, end──▶ ┌─────────┐ ◀── an auditor asks for last stable and latest offsets,
//	copiers ◀─in──               │ brokers │     and which transactions are open
//	        ──out, offsets─────▶ └─────────┘ ◀── readers of what is committed; at the end one reads it all
//	   └──────┬──────┘
//	       History ──────▶ Check ──▶ violations, each with its rule
//
// A writer's transaction has up to four steps: records sent to some partitions, or what others have committed
// read from them. It commits most of them, aborts some, and now and then its process dies in one: then the next
// takes its transactional id over, or nobody does. Some writers are clients of transaction version 0. Copiers read
// the writers' partitions as one group and write each record once more, with their offsets in the transaction.
//
// Invariants (the rules of Check; after Jepsen's checker for Kafka's workload, which is built on Elle):
//
//	X1  What no commit was asked for is seen by nobody, and nothing is seen before its commit was asked for.
//	X2  What is committed is there: all of each transaction, or nothing where its end is not known.
//	X3  An offset holds one record for whoever asks, and a record has one offset.
//	X4  A reader gets what is committed, all of it, in the order of the log.
//	X5  A producer's records lie in their order; one sent after another was acknowledged lies behind it.
//	X6  Every committed record is copied exactly once, and in order.
//	X7  No circle of transactions, each of which has read what the one before it wrote (Adya's G1c).
//	X8  Neither the last stable offset nor the latest one that a client was told goes back.
//	X9  No transaction is open for longer than its timeout and the ten seconds in which it is noticed.
//
// And one of Finish: X10, a minute after the last fault the last stable offsets are the ends, and stay that.
//
// Writes of transactions that are open together may interleave (G0), as with Kafka; nothing is promised of that.
//
// Check is a pure function over histories and is itself tested by mutation, as that of package history.
//
// Goroutines: each writer, copier, reader and the auditor owns one, beside those of its franz-go client; Load's
// methods end them and wait. One more waits for the records of each transaction, and ends with their client. Finish has
// two of its own, which end before it does.
package transactions
