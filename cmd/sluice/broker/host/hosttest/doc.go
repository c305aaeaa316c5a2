// Package hosttest has checks for the tests of features.
//
// Goroutines: none.
package hosttest
