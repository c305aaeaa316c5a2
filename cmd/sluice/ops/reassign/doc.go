// Package reassign plans and starts partition reassignments: to chosen brokers, to another replication factor, and off a
// drained broker. It also reports their progress. Plans come from package placement, which the controller uses too.
//
// Goroutines: none.
package reassign
