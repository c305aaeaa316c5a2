// Package positions compares the positions of consumer groups with their logs, which other brokers may lead. It gives the
// group coordinator the bounds of logs.
//
// Below feature level 14 a broker knows only the logs that it leads. The coordinator then keeps the other offsets.
//
// Goroutines: one task for each request of the coordinator, with one more for each leader.
package positions
