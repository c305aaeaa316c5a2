// Package erasure writes the tombstones that erase keys, and checks where their values are still stored.
//
// Goroutines: one for each broker during a check, which waits for them.
package erasure
