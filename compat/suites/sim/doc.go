// Package sim runs a cluster of brokers in virtual time, on simulated disks and a simulated network. One seed
// determines the cluster, the workload and the faults, so a seed that fails fails again on the same commit.
//
//	seed ──► World: clock, network, and a disk for each broker
//	           │  each step: clients act, faults start or end, disks sync, packets arrive, invariants are checked
//	           ├─ Broker        package assembly, with the request handlers, the cleaner and the balancer
//	           ├─ Client        an idempotent producer for each partition
//	           ├─ reader        a consumer of leaders and followers; viewConsumer reads a view
//	           ├─ txnProducer   transactions, some with two-phase commit
//	           ├─ groups, queue offset commits and share consumers
//	           └─ admins        conditional setting changes
//
// # What is real
//
// Produce, Fetch, ListOffsets and Metadata are encoded and pass through the handlers (requests.go). Requests to
// coordinators and the controller are direct calls. One writer also appends to the engine directly and asks for the
// outcome seconds later, as a paused handler would. Sockets, authentication, quotas, mirrors, the scrubber, the disk
// probe and cluster bootstrap are not simulated. Clients reach every running broker. A cleaner pass, a snapshot
// transfer and a sync that its caller waits for take no time.
//
// # Faults
//
// Most worlds have many short faults, at the rates of their Mood:
//
//	process   kill -9 or power loss, also during a write; clock skew; delayed metadata
//	disk      slow syncs up to the stall limit, a stall, no free space, a failed sync, a bad sector (bad_sector.go)
//	log disk  in the worlds of two_disks.go: its own power loss, failed sync, lack of space, and loss
//	network   lost, repeated and reordered packets; isolated brokers; links that fail in one or both directions
//	bucket    in the worlds of tiering.go: slow, failed, late, hung and corrupt requests to the object store
//	operator  reassignments, leadership transfers, changes of settings and voters, DeleteRecords
//
// Scripts add schedules that random faults rarely produce: membership.go, stale_leader.go, pairs.go and lost_state.go.
// The worlds of outage.go instead have one lasting fault that a guarantee tolerates. In those of full_disks.go unequal
// disks fill. Those of controllers.go have three dedicated controllers, and in those of distance.go the brokers are far apart.
// In those of pauses.go a leader pauses for 0.2 to 3 s, all brokers restart one after the other, and clients start meanwhile.
// In those of short_lived.go each producer sends three batches, and does not wait for the first.
//
// # Invariants
//
// A failure names one of these:
//
//	one-leader    a term has one leader
//	second-leader no response names another broker for an epoch that may still be current (names.go)
//	old-epoch     no entry or coordinator is older than a committed record of which its broker must know
//	committed     records below a high watermark are the same on all brokers and never change; reads stop there
//	matching      committed Raft entries with the same index are the same on all brokers
//	watermark     a running broker's high watermark never decreases
//	acknowledged  an acknowledged record is in the log once, in its producer's order
//	rejected      a record is not in the log if its error implies no append
//	in-sync       acks=all needs min.insync.replicas in the ISR, and as many synced copies
//	eligible      each eligible replica of a two-replica partition has synced every acknowledged record
//	failover      such a partition continues on either replica, and then returns to two
//	consumed      Fetch returns committed records in order, and skips only what compaction may remove
//	end-offset    ListOffsets never returns an end below one that was listed or acknowledged before
//	compacted     the newest record of each key stays, and no record outlives its tombstone or marker
//	bucket        no name is reused; the committed and the newest manifest have their objects, which hold committed
//	              records and cover all that is not local; idle partitions upload everything and leave no orphan;
//	              the controller writes backups, and the one that the metadata records exists
//	protocol      every response can be decoded
//	metadata      a metadata version is the same on all brokers, and a running broker's never decreases
//	commands      setting changes are linearizable
//	busy          an idle controller waits
//	offsets       offset commits and fetches are linearizable
//	starts        a group that commits gets and keeps the start of an empty partition, no start skips a record, and other groups get none
//	atomic        a transaction is committed once in all its partitions or in none, as reported to its producer
//	prepared      a prepared transaction can always be completed
//	view          a view's consumer receives every retained match, and is reset only if it missed one
//	queue         the rules of package queuecheck hold, and after healing acked retention empties the topic
//	amnesia       a replica that has lost state never votes, and an intact broker never reports lost state
//	progress      during an outage and after healing, a new client finds a listed leader in Metadata and writes to it
//	full-disks    on full disks, also after restarts, a leader lists its end offset, and trims and evictions free every replica
//	discard       a replica is discarded only if its records are uploaded or deleted, and a majority has them without it
//	heals         within 30 s of the last fault, no broker is fenced, and all partitions have leaders and equal replicas
//	roles         a dedicated controller has no replica, and after healing only controllers vote on the metadata
//	quiet         Raft groups without writes become quiescent, but none with pending work, and a write wakes them
//	rebuilt       after a final power loss of all brokers, each recovers all that it had
//
// # Repeating a run
//
//	SLUICE_SOAK_SEED=17 SLUICE_SOAK_AMOUNT=1 go test ./compat/suites/sim -run TestWorlds -v
//
// Raft's random numbers come from testing/cryptotest, and all others from the seed. TestSeedRepeats checks that.
// Package mutants plants bugs to show that the invariants detect them.
//
// Goroutines: a store's committer runs only while the world waits for it, and a handler or task that blocks is a coroutine.
package sim
