// Package segments owns the list of a partition's segments: every change to it, its size, the times at which its
// segments were written, and what keeps them from being deleted.
//
// A List publishes immutable Views, so readers take no lock. A View shows the log in two ways:
//
//	View.WalkRemote, At  Sources, for clients' reads: the objects below the first local segment, then the local segments
//	View.Local           all segments on this disk, for Raft, recovery, the cleaner, the indexer and snapshots
//
// A View holds only a Remote, which lists its objects on demand, so its size does not depend on their number.
// A remote Source never waits for a network. It returns a segment.PendingError instead, and the list turns each of its
// failures into segment.ErrUnavailable. A fault of remote storage therefore cannot pass for local corruption, for a
// deleted segment or for an offset that is out of range. contract_test.go holds the rules for every Source.
//
// The package starts no goroutine, and creates or removes no file. The list's lock is taken last.
package segments
