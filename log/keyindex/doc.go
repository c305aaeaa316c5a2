// Package keyindex is the index from keys to batches: in memory for a segment that grows, as one
// immutable file for a sealed one. ../FORMAT.md draws the file.
//
//	records ──► Hasher ──► Table: runs in memory, in groups ──────► Writer ──► .keyindex
//	                         │                                                      │
//	                         └─► Find: positions of batches, newest first ◄─ File ──┘
//
// What is indexed is a record's key, the values of a header, or a part of a record with a schema (Field).
// Only 32 bits of a hash are kept, no
// key: a position says that the batch there may hold the key, and who asks reads it and looks. A position
// that is missing would be a wrong answer, so that every block of a file is under a CRC, and the file names
// the very segment that it was made of (Identity).
//
// Invariants:
//
//	KI1  Find gives every batch that was added with the hash, and perhaps others.
//	KI2  One entry stands for all records of a batch with the same hash.
//	KI3  Batches that nobody can read, or whose schema is unknown, are found under every hash: who asks is told of them.
//	KI4  Any bytes are read without a panic, and without more memory than one block.
//
// This package opens no file and starts no goroutine. A Table is for one goroutine, or under a lock; a File
// for any number.
package keyindex
