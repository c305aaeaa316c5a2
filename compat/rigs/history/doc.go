// Package history has clients write, read and commit, notes all that they see, and checks it against what
// is promised. Who starts the brokers, and what happens to them meanwhile, is its callers' affair.
//
//	writers ──produce──▶ ┌─────────┐
//	members ◀─consume──  │ brokers │ ◀── auditors ask for committed and latest offsets
//	        ──commit───▶ └─────────┘ ◀── at the end every partition is read from its first offset
//	   └──────┬──────┘
//	       History ──────▶ Check ──▶ violations, each with its rule
//
// The writers are idempotent franz-go producers with five requests in flight, several to each
// partition, in small batches; one of them takes a new producer id every few hundred records. The
// members of one group read everything and commit what they read.
//
// The key of a record is "writer/number", and each writer numbers its records from 0 in each partition.
//
// Invariants (the rules of Check, guarantees G1, G5 to G9 and G13):
//
//	K1  What was acknowledged lies at the offset that was acknowledged.
//	K2  Every record lies in the log at most once, in its writer's order, and without a hole.
//	K3  Nothing lies in the log that was not sent, or that was sent to another partition.
//	K4  Offsets are dense, from 0 to the end: no gap, none used twice.
//	K5  A record whose sending began after another was acknowledged has the higher offset.
//	K6  What any reader saw is in the log at the end, and a reader skips nothing and repeats nothing.
//	K7  A committed offset never goes back and was sent by a member, or is the start 0 between the group's first commit
//	    and the partition's. Members resume from it, neither earlier nor later. Only a commit
//	    that got no response may take effect after later ones, as in Kafka: TCP can deliver it after a partition.
//	    __consumer_offsets must then show that order, unless compaction has removed the evidence.
//	K8  The latest offset that a client was told never goes back.
//
// Progress is checked while the clients run: Load.Silent for the writers, and Load.Undelivered for the consumers.
//
// Check is a pure function over histories and is itself tested by mutation: every kind of damage done
// to a good history has to be found under its own rule.
//
// Goroutines: each writer, member and auditor owns one, beside those of its franz-go client; Stop ends
// them and waits.
package history
