// Package abandoned finds and deletes the offsets that groups no longer use.
//
// Goroutines: one for each broker during Find.
package abandoned
