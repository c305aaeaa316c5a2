// Package audit records authentication failures, denials and administrative changes.
//
// Callers never wait for I/O: events go through a bounded queue. Any client can cause failures and denials, so
// repeats are merged and their rate is limited; they cannot displace changes. Every dropped event is counted, and
// the count is logged. Callers must not pass secrets.
//
// Goroutines: timers of the clock write the events. Nothing is written after Close returns.
package audit
