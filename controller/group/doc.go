// Package group is the coordinator of classic, consumer, share and streams groups, and stores committed offsets.
//
//	api handler ──► Service ──► coord.Runtime ──► Machine ──► __consumer_offsets
//	   ▲              │ checks that need no group,    │ one per partition, pure
//	   │              │ names and ids of topics       │
//	   └── reply ◄────┴── parts of one answer ◄───────┘
//
// A Machine combines one state machine for each protocol with the offset store. Under internal/:
//
//	shard                               the contract between a Machine and its protocols
//	classic, consumer, share, streams   the protocols and their records
//	assign                              assignors and target assignments of consumer and share groups
//	offsets                             committed and pending offsets
//	wire                                primitive types of Kafka's record formats
//
// Invariants:
//
//	C1  In one generation a partition has at most one owner: an assignment is handed out only to
//	    members of the generation that the leader assigned it in (G14).
//	C2  A commit that was answered without error is read by every later fetch, through restarts,
//	    unless a later commit, deletion or expiry replaced it (G13).
//	C3  Replaying the log gives the state that the live machine had of the same records.
//	C4  Every parked request has a member, and every member a deadline.
//	C5  An offset belongs to a topic's identity, not to its name: a topic made anew under an old
//	    name begins without offsets.
//	C6  Nothing here knows what a protocol's bytes mean, except for a consumer's subscription and
//	    assignment.
//	C7  A request that is rejected for its member ID, instance ID, generation or epoch changes no response,
//	    record or deadline of the group's members.
//	C8  A partition that was added to a topic that a group reads begins at its log start until the group commits (added.go).
//	C9  With Config.KeepOffsets, an offset expires only after the log start has passed it, or when its group is beyond the
//	    limit of abandoned groups (abandoned.go).
//	C10 The coordinator gives a group a start only in a partition that was empty, or did not exist, while the group
//	    read it or had members (starts.go, creations.go). It never changes an offset that a client has committed.
//
// Goroutines: the runtime's workers, and one that creates __consumer_offsets while somebody waits
// for it; Service.Close waits for both.
package group
