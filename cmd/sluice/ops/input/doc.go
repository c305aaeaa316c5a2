// Package input reads the durations, sizes, times and new names that a user types, for every front end. Each error
// is of the kind ops.Invalid, and names the parameter as its caller does.
//
// Goroutines: none.
package input
