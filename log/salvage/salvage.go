package salvage

import "github.com/sluicelog/sluice/kafkaproto"

// TermGap is how far a recovery raises the term. Clients and running brokers ignore a leader whose epoch is below one
// that they have seen, and the lost replicas may have held later elections.
const TermGap = 10_000

// MinTerm returns the lowest term of a recovered partition at a partition epoch. Every recovery raises that epoch, so the
// result exceeds the terms of earlier recoveries even if no copy of them is left. The cap leaves half of the 32-bit
// leader epochs for later elections.
func MinTerm(partitionEpoch int64) uint64 { return min(uint64(partitionEpoch)*TermGap, 1<<30) }

// Copy describes what a data directory holds of a partition.
type Copy struct {
	Replica uint64 `json:"replica,omitempty"`
	// Problem is empty if the log is intact.
	Problem string `json:"problem,omitempty"`
	// Start and End bound the records before the first corruption.
	Start kafkaproto.Offset `json:"start"`
	End   kafkaproto.Offset `json:"end"`
	// KnownStart and KnownEnd bound the records that the log is known to have held.
	KnownStart kafkaproto.Offset `json:"known_start"`
	KnownEnd   kafkaproto.Offset `json:"known_end"`
	// LastTerm is the term of the last usable entry, and Term is the highest term that the replica has seen.
	LastTerm uint64 `json:"last_term"`
	Term     uint64 `json:"term"`
	// Voters and Outgoing are the stored Raft configuration.
	Voters   []uint64 `json:"voters,omitempty"`
	Outgoing []uint64 `json:"outgoing,omitempty"`
}

// Target describes the state in which a partition continues after an unclean recovery.
type Target struct {
	ID kafkaproto.PartitionID
	TP kafkaproto.TopicPartition
	// Replica becomes the only voter. It is 0 on a single-node broker.
	Replica uint64
	// Term is the lowest term to continue in.
	Term uint64
	// End is the next offset. If it differs from Copy.End, the log continues empty.
	End kafkaproto.Offset
}
