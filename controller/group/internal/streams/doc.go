// Package streams implements streams groups (KIP-1071) as a pure state machine.
//
//	topology + topics ──► layout ──► target assignment ──► each member's current assignment
//	topology.go           layout.go  assignor.go           member.go
//
// A change of members, topics or assignment settings increases the group epoch. A later heartbeat computes the target
// assignment of that epoch. Each member converges on its target through its own heartbeats: it first revokes the tasks
// that it loses, and receives a task only after the previous owner has released it.
//
// Invariants:
//
//   - At most one member owns a task as active, counting tasks whose revocation is pending.
//   - At most one member of a process owns a task in any role, because the members share a state directory.
//   - Replay restores everything except task offsets, shutdown requests and the endpoint epoch.
//
// Records have Kafka's formats: types 17 and 19 to 23, version 0. The package starts no goroutines.
package streams
