// Package twophase is the client's half of two-phase commit: a transaction of a franz-go producer that is committed
// together with one of a database, through any crash (KIP-939). The cluster has to run with
// transaction.two.phase.commit.enable=true.
//
//	producer: write records
//	Prepare ────────► token      from now on no timeout and no new producer ends the transaction
//	database: one transaction stores the business rows and (cluster id, transactional id, token): this decides
//	producer: EndTransaction     or, after a crash:
//	Recover ────────► token ───► is it in the database? then End(true), else End(false)
//
// The example below is all of it. docs/develop/transactions.md has the table of what happens at each crash, and
// compat/suites/xa a service that does it with PREPARE TRANSACTION on the side of the database as well.
//
// Invariants:
//
//	W1  Every call may be repeated: the answer is the same.
//	W2  A call goes on through a coordinator that moves, until its context ends.
//
// Goroutines: those of the franz-go client; Client.Close ends them.
package twophase
