// Package vfs is the file system as an interface, with the variants that tests need.
//
//	OS()           the machine's: fdatasync, syncfs with a descriptor kept open, fadvise, flock
//	Memory()       in memory
//	Inject(fs)     any of them, with errors where rules say so: the nth write, a full disk ...
//	PowerLoss(n)   in memory, and knows what a crash may take away
//
// Invariants:
//
//	V1  What was synced survives every crash; what was not may survive in part, sector by sector.
//	V2  Rename is atomic: after a crash the old or the new name leads to the file.
//	V3  A failed or short write leaves the bytes before it as they were.
//	V4  A media error that repeated reads return is marked as corruption (IsUnreadable). No other error is, nor one
//	    that a Rule injects; AddBadSector injects this one. No file is memory-mapped.
//	V5  While OS() has a directory locked or pinned, a name below it never reaches another directory at the same path.
//
// This package starts no goroutine.
package vfs
