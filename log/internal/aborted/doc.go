// Package aborted declares how the other packages of log use a segment's list of aborted transactions, which may not
// fit in memory. Package segment implements it. It is internal so that it can change with the list.
//
// Goroutines: none.
package aborted
