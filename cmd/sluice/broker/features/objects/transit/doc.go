// Package transit carries Raft's appends to followers in other racks through the bucket, for topics with
// sluice.replication.path=bucket (docs/operate/zones.md). It is the engine's Detour.
//
//	leader     Send ──► outbox ──► PUT, at most every 250 ms or at 8 MiB ──► a call to each follower ──► DELETE
//	follower   GET its section ──► decrypt ──► wait for the predecessor ──► Engine.Raft ──► response to the call
//
// An object is one sealed section for each follower. A section is a transport.Bundle.
//
// Invariants:
//
//	T1  The bucket only carries messages. Nothing stored refers to these objects, so deleting all of them loses no record.
//	T2  A commit means the same: a majority has synced its own copy. Responses never take this path.
//	T3  There is one way back. At any fault, a follower's pending sections count as lost, Engine.Unreachable is called,
//	    and Raft repeats them directly. Only an empty section that arrives reopens the path.
//	T4  No lock, connection reader, election or other topic waits for the store.
//	T5  An object is useless without its reference. Each section is sealed with AES-GCM under a new random key, which
//	    only the call carries. It is never stored or logged.
//	T6  Sections that are sent, and those that are received, each fit in memory.TransitBytes. Nothing waits for that memory.
//	T7  A cluster without the setting sends no request to the store, and a topic without it pays one branch.
//
// The outbox and its breakers are pure state. Goroutines, all in the feature's tasks: a loop that closes objects, one
// task for each object until it is deleted, and a loop that deletes forgotten objects. A follower works in the call.
package transit
