// Package referral decides what a client is told about a leader that its broker does not know for certain. Package api
// gathers the facts and carries out the decision. docs/contributing/isolation.md gives the reasons.
//
//	Client      what the request's version implies (versions.go) ─┐
//	Partition   the last leader, and the replicas that are heard ─┼─► respond, guess, wait or close
//	Connection  what the client has been told before ─────────────┘
//
// The package is pure: it has no clock, lock or socket. Times are those of clock.Clock.Steady.
//
// Goroutines: none.
package referral
