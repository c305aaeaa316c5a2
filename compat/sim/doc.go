// Package sim runs whole brokers in one goroutine, in virtual time, on simulated disks and a simulated
// network, with everything that happens drawn from one seed: a seed that fails fails again.
//
//	seed ──► World: clock.Manual, transport.Network, per broker vfs.PowerFS
//	            │  each step: some time, packets, syncs, a client's word, or a fault
//	            ├─ Broker: the assembly that the binary runs, stepped by the world
//	            ├─ Client: an idempotent producer per partition that retries what it does not know
//	            ├─ groups: consumers, and the real coordinator of groups on each broker
//	            ├─ txnProducer: transactions, some with two-phase commit
//	            ├─ viewConsumer: follows a view at each isolation level
//	            ├─ queue: share consumers that pause and are killed, in every fifth world
//	            ├─ admins: who change and read a topic's settings, by any broker
//	            └─ Checker: what must hold after every step, and after all is healed
//
// Everything that package assembly wires together is real, except the cleaner, scrubber and balancer, which do not run.
// Time, disks and the network are simulated. Clients call the engine and the coordinators directly, without sockets or
// request handlers. The brokers start as a bootstrapped cluster, at a feature level chosen by the seed.
//
// Besides the clients strangers write, each record once, also to leaders that were deposed, and ask late what has
// become of it.
//
// Faults: kill -9 (the page cache stays), power loss (any subset of unsynced sectors, renames), both also
// in the middle of a write; a disk that hangs, is full, or fails a sync; packets lost, repeated, late and out
// of order; a broker that all packets to and from are slow with; cuts in one direction or both; clocks that
// run at different rates; a broker that hears of no metadata for up to 3 s, and does nothing as a controller either;
// partitions of one, three and five replicas that are moved, also while they are, grow from the solo form and return
// to it; voters on the metadata that change; log starts that move, so that who is behind gets files; leads that are
// handed over; setting changes; crashes between writing and applying membership changes (membership.go);
// leaders that are deposed without noticing (stale_leader.go); lost disks, journals and directories, and older copies
// (lost_state.go).
//
// Invariants, by name in a failure:
//
//	one-leader    a term has one leader
//	committed     what is below a high watermark anywhere never changes, on any broker, to the byte; offsets
//	              there are dense; a Fetch is given all of it, and nothing above
//	matching      committed entries of the same index are the same on all brokers, those without bytes too, and
//	              whether the map of indexes grew with them or was made by recovery
//	watermark     a broker's high watermark never goes back while it runs
//	acknowledged  a record whose producer was told so is there, once, in its producer's order
//	in-sync       a write for all replicas is taken with min.insync.replicas of them in sync, and acknowledged
//	              when so many have it on disk
//	eligible      an acknowledged record is on the disk of each eligible replica of a two-replica partition
//	failover      such a partition commits without either replica, and then returns to two (pairs.go)
//	metadata      a version of the metadata is the same on all brokers, and none goes back while it runs
//	commands      what admins are answered: linearizable, as one register that is changed by who knows its version
//	busy          a controller that has done what can be done waits for something to happen
//	offsets       what a group has committed is what is fetched, whoever is asked: linearizable
//	atomic        a transaction is committed once in all its partitions or in none, as reported to its producer
//	prepared      a prepared transaction can always be completed
//	view          a view's consumer receives every retained match, and is reset only if it missed one
//	queue         the rules of package queuecheck hold, and after healing acked retention empties the topic
//	amnesia       a replica that has lost state never votes, and an intact broker never reports lost state
//	heals         without faults all partitions are led, and their replicas equal, within 30 s
//	quiet         without writes no group gets ticks, and a write wakes it
//	rebuilt       then the power goes everywhere at once, and each broker finds what it had
//
// A seed repeats itself to the last packet (TestSeedRepeats). What it takes: raft's own random numbers come
// from testing/cryptotest, everything else from World.rng; engine and store run on the world's goroutine
// (Options.Manual). Package mutants plants bugs and tells how soon they are found.
//
// Goroutines: those of the stores (janitor, page cache), which have nothing to do here but to end.
package sim
