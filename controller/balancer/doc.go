// Package balancer has the cluster look after itself, by the active controller: brokers that are gone are
// fenced, replicas go to where they are wanted.
//
//	who lives, who leads (replica/member) ──► core: fence ──► plan ──► commands ──► quorum
//	metadata's image ───────────────────────►                  ▲          │
//	what partitions weigh: MethodLoad ───────────────────► loads          └► a line in the log for each, with why
//	      ▲
//	      └── teller, on every broker: what it leads
//
// Where replicas are to be is said by placement.Next; here it is decided when to ask, and with what. The
// leader of each partition carries its move out and reports it (replica/engine, meta.CompleteReassignment).
//
// Invariants:
//
//	K1  A broker is fenced when the active controller has not heard of it for the session timeout, of
//	    time in which this controller ran. Failover does not wait for it: partitions go on by themselves.
//	K2  What is decided of a broker is decided of one start of its process: one that has registered
//	    anew meanwhile is left alone.
//	K3  Nothing is moved before every broker that is there has told what its partitions weigh, and has had
//	    time to report its disk, nor while a command is under way. A move names the version of the partition that it was decided for.
//	K4  What is drained or lost is made anew first; while a broker is away that may come back, nothing is
//	    moved to be more even.
//	K5  Left alone it ends, and is quiet then (placement L2, L4).
//	K6  Only a rate that was sustained for longer than the window counts as lasting, and it then counts for a day. So neither a
//	    nightly job nor the time of day changes what a plan aims at. A new active controller begins without lasting rates.
//	K7  Which reassignments are automatic or overdue, and which brokers have returned, is known only in memory.
//	    A node that has forgotten it fills a returned broker no further than its peers, and counts every copy against the limits.
//
// Pure parts: core with planner, outages, copies, loads, rates, teller. Their driver, Balancer, runs on every broker, so that each
// one that becomes the active controller knows since when others are away.
//
// Goroutines: one that looks, one that reports loads and one that reports the disk, all Balancer's; Close ends them and waits.
package balancer
