// Package xa proves two-phase commit: a service moves money between accounts in Postgres and tells of each transfer
// in a topic, and is killed, as the broker and Postgres are, between all of its steps.
//
//	transfer (the service, a process) ──► Postgres    PREPARE TRANSACTION, decisions, transfers
//	   │ step, and waits for a word   └──► Sluice      two records of each transfer, in two partitions
//	   ▼
//	harness ──► kill -9 of one of the three, or a pause and a second instance ──► go on
//
// Invariants, looked at after each run:
//
//	X1  The rows of Postgres and the records that read_committed readers see are the same transfers, each once.
//	X2  Nothing is left prepared, on neither side, and no transaction is left open.
//	X3  All transfers were made: a crash delays, and loses nothing.
//
// transfer is written to be read: it is the recipe of docs/develop/transactions.md as a program. Postgres is the machine's
// own (Debian's package postgresql), started in a directory of the test's.
//
// Goroutines: one for each process, which waits for its end.
package xa
