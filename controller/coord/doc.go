// Package coord runs coordinators: one shard is one pure state machine over one partition of an
// internal topic.
//
//	Submit ──► shard queue ──► worker: Machine.Step, Step, Step … ──► one batch ──► Log.Append
//	  ▲ (bounded)                │ effects: records, replies                          │
//	  │                          ▼                                                    ▼
//	caller ◄── reply ◄── held until committed ◄──────────────────────── Log.WhenCommitted
//
// A machine decides and applies at once (Step), so that the next step sees the new state before it
// is durable. What a client is told waits: every reply, reads and errors too, is held until the
// log position that the shard had reached is committed. When an append is dropped the state above
// the log is wrong: the shard is unloaded, everyone who waits is told NOT_COORDINATOR, and the log
// is replayed.
//
// Loading replays the partition from its log start to the log end found at the start, once that
// end is committed. A short log is replayed before its first request is answered; during a long
// one other shards have their turns in between, and requests get COORDINATOR_LOAD_IN_PROGRESS, with
// Options.WaitForLoad only after a bounded wait.
//
// Invariants:
//
//	O1  A machine is used by one goroutine at a time.
//	O2  No reply shows state that is not committed, and every input is answered exactly once.
//	O3  Replay uses the same code as a live step, so a restart is an everyday path.
//	O4  A reply waits CommitTimeout for its commit and no longer; then its outcome is open. Patient ones wait on.
//	O5  A shard's queue is bounded; an idle shard costs a timer at most, and no goroutine.
//	O6  The replies of one shard go out in the order of its steps, those that wait for O7 left out.
//	O7  A reply that must be current leaves once a majority has confirmed that this broker leads still,
//	    in the term in which the shard was loaded; appends are refused in any other (ruling 19).
//	O8  A shard knows all of its log: it is loaded from a leader that is ready, and anew when it finds, as it
//	    appends, that the log has gone on without it.
//	O9  A marker that the log would refuse never reaches the machine: its sender alone is told.
//	O10 A shard with an unreadable record does not load. Replay leaves out only records that are known not to be
//	    its state, that a later record replaces, or that the operator has given up (unreadable.go).
//
// Goroutines: Options.Workers workers, owned by Runtime, stopped and waited for by Close. With
// Workers = 0 a shard runs on whoever submits, commits or fires the clock (tests, simulation).
package coord
