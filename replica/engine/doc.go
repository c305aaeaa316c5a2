// Package engine holds a broker's open partitions. A replicated partition runs a Raft group (package group). A
// single-replica partition runs without one: whatever is durable locally is committed, which gives the states that Raft
// would reach, in the same files.
//
//	single-replica: Append ──► store.Log (checks, offset, write) ──► committer (shared sync)
//	                                                                      │ Synced
//	                WhenCommitted ◄── commit waits ◄── high watermark ◄───┤
//	                Watch         ◄── watchers     ◄──┘                   │ commit
//	                                                                      │
//	replicated:     Append ──► inbox ──► group: propose, write, send ─────┘
//	                Raft messages, ticks, Synced ──► inbox ──► run queue ──► workers
//
// Invariants:
//
//	E1  The high watermark never decreases. In a Raft group it never passes the commit index. With a single replica it
//	    never passes the synced offset (strict) or the written offset (relaxed), and a batch with AppendOptions.Synced
//	    holds it back until that batch is synced.
//	E2  No reader sees a record at or above the high watermark.
//	E3  A callback of WhenCommitted runs exactly once, with no lock held: with nil when the offset commits, or with an
//	    error when it never will on this broker. A deposed leader waits until its records are committed or truncated.
//	    Truncation reuses offsets, so a caller that waits later passes the truncation count of its append (Cuts).
//	    The callback may run on the store's committer, so it must not block or append (but see type postponed).
//	E4  A watcher misses no change, because it registers before it reads.
//	E5  The holder of a group's lock processes the whole inbox, so concurrent appends share one round. A group has no
//	    goroutine, and never waits for a socket or a commit round under its lock. Workers skip a group whose lock is held.
//	E6  A partition switches between single-replica and replicated mode only when its whole log is synced and
//	    committed. Appends wait meanwhile.
//	E7  A replica that needs entries before the retained Raft log receives a snapshot of the segment files (ship.go).
//	    Raft sees the snapshot once the files are staged and synced.
//	E8  A follower is quiescent only while the leader table shows its leader as live in the current term. A vote request
//	    ends the lease of a leader that is known to be down or to have resigned. A leader has ticks from a write until
//	    every follower has acknowledged it, and every quiescent one has confirmed its commit (quiesce.go). It does not
//	    wait for a voter whose broker is gone and that has left the ISR, if the others are a majority.
//	E9  A reassignment is reported as complete only once a restart of the leader would find it complete.
//	E10 An acks=all append is rejected if too few replicas are in sync, and succeeds once min.insync.replicas replicas
//	    have synced it. Consumers see it as soon as a majority has.
//	E11 Entries for learners and all snapshots are throttled (throttle.go). A replica that restores redundancy is
//	    throttled only in its backlog, so it gains on the leader at any write rate (restore.go).
//	E12 A group gets one tick for any period in which it could not run. A leader does not step down because of late
//	    responses from brokers that are alive.
//	E13 OnLeadership receives the changes of one partition in order, one at a time (news.go).
//	E14 Package leadership decides when a leader gives way. Each transfer takes a turn, and only a few run at once (turns.go).
//	    A leader that resigns or goes offline takes none, because it serves no writes anyway.
//	E15 An offline replica does not vote, lead or respond. A corrupt one never does again: it is replaced once a
//	    majority without it holds every committed entry (damage.go).
//	E16 A leader that is blocked in a write keeps its leadership while its disk is merely slow. Once another broker has
//	    taken over, the partition stops reporting itself as the leader even if its group cannot run (disk.go).
//	E17 Freeing space needs no free space. A leader accepts only the records that a majority can write (credit.go), and
//	    resigns if it has others (shortage.go).
//	E18 A leader's sync that cannot complete any wait gets no round of its own. The round for the next message or tick
//	    takes it first.
//	E19 The backlog of a lagging follower passes through a window of its broker, so that the follower's commit rounds
//	    stay short. New records bypass the window, so the follower gains at any write rate (backlog.go).
//	E20 A follower that keeps up counts as caught up at any distance (distance.go).
//	E21 Only appends to a voter that keeps up take a Detour. At a loss, a delay or a change of path, Raft repeats the
//	    pending ones directly (detour.go).
//	E22 A Writer appends at the rate at which its records become durable. Its Turn begins within its patience, and holds
//	    nothing once the partition is no longer led here (admission.go).
//	E23 A leader whose own disk holds back a majority transfers its leadership, and gets it back only once it has kept up
//	    as a follower (slow_disk.go).
//
// Lock order: Partition.form, replicated.mu, Partition.mu, the inbox, the log's locks. The leader table's lock, credit.mu,
// distances.mu, admitter.mu, the windows' locks and replicated.leadMu may be taken under replicated.mu. Only a group's lock is held
// during disk I/O, and no lock during a callback. replicated.votersMu comes directly after replicated.mu.
//
// Goroutines: with a transport, the workers and the ticker. Tasks such as receiving a snapshot have one each. Close waits
// for all of them. Everything else runs on the callers' goroutines and on the store's committer.
package engine
