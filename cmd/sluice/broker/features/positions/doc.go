// Package positions compares the positions of consumer groups with their logs, which other brokers may lead. It gives the
// group coordinator the bounds of logs, and warns before retention deletes records that a group has not read.
//
// Below feature level 14 a broker knows only the logs that it leads. The coordinator then keeps the other offsets.
//
// Goroutines: the loop of the warning, and one task for each request of the coordinator. Both start one for each leader,
// and the loop up to 16 for share groups.
package positions
