// Package referral decides what a client is told about a leader that its broker does not know for certain. Package api
// gathers the facts and carries out the decision. docs/contributing/isolation.md gives the reasons.
//
//	Client      what the request's version implies (versions.go) ─┐
//	Partition   the last leader, and the replicas that are heard ─┼─► respond, guess, wait or close
//	Connection  what the client has been told before ─────────────┘
//
// Invariants:
//
//	N1  An epoch that may still be current never gets a second leader. librdkafka 2.6 and Java's share consumer would
//	    keep the wrong one until another election. A guess therefore has an epoch that is over, or none. The exception is
//	    the hint of a former leader that is cut off, which has the next epoch and goes only to clients that revise it.
//	N2  An entry without an error never has an epoch below that of a committed record, unless the broker is isolated or
//	    the news of the election is still on its way. Java's consumer would discard the entry, and not ask again.
//	N3  A broker that is not isolated waits or reports an error. It guesses only for a client that would fail otherwise,
//	    and only after the wait. If a leader resigns while the request waits for others, the response is that of the
//	    request's arrival.
//
// The package is pure: it has no clock, lock or socket. Times are those of clock.Clock.Steady.
//
// Goroutines: none.
package referral
