// Package enlist sees to it that a partition is part of a producer's transaction before the leader lets the
// producer's first batch through (KIP-890).
//
//	Produce, TxnOffsetCommit ──► Enlister.Enlist ──┬─► coordinator.Service          led here
//	                                               └─► Call ──► Handle ──► the same  led elsewhere
//
// From transaction version 2 on the partition is added; a client of version 0 has added it itself, and it is
// only looked whether it has. While markers of the transaction before are on their way the coordinator keeps the
// question for up to holdFor, so that the leader rarely asks again (Kafka's leaders poll).
//
// Goroutines: one for each question to another broker; Close waits for them.
package enlist
