// Package finished holds sets of offsets, and their form in the metadata of a committed offset. Redrive stores the
// dead letters that it has finished in that form. A mirror and a restore cut such metadata with its offset.
//
// Goroutines: none.
package finished
