// Package health declares the problems that a node reports, and their kinds. Brokers produce them, and the tools merge
// and show them.
//
// Goroutines: none.
package health
