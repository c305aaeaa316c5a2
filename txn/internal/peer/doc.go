// Package peer turns blocking calls to other brokers into callback-style ones, so that the transaction
// drivers run unchanged on a broker and in the single-goroutine simulator.
//
// Goroutines: one for each blocking call in flight. Caller.Close cancels them and waits.
package peer
