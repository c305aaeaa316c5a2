// Package peer converts between blocking and callback-style calls to other brokers, so that the transaction
// drivers run unchanged on a broker and in the single-goroutine simulator.
//
// Goroutines: one for each blocking call in flight. Caller.Close cancels them and waits.
package peer
