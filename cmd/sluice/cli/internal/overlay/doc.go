// Package overlay shows a directory as writable and keeps every change in memory. An offline command runs log recovery on
// it to learn what a start would find, without changing a byte. Memory grows with the pages that are written, not with the
// size of the files. The package starts no goroutines.
package overlay
