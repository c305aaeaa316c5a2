// Package history relates a stored position to a log that may have lost records since, and given their offsets to others.
//
// A position carries a leader epoch. A partition that loses records continues in a higher epoch than any that it has used
// (log/store/doc.go). The end of the position's epoch in the log is therefore the first offset that may have been reused.
// A broker reads that end from the log, and a client from OffsetForLeaderEpoch (KIP-320).
//
// Goroutines: none.
package history
