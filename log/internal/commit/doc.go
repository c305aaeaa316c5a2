// Package commit makes the logs of a data directory durable in rounds. One round covers every log that was written
// to during the previous round.
//
//	Add ──► queue ──► Log.Prepare fills a Plan ──► sync ──► Log.Finish ──► recovery points, at intervals
//
// A plan is synced with one write to the write-ahead log, an fdatasync for each other file, or one syncfs.
//
// One meter takes the time and size of each round. Health, the metrics, compression, the balancer, admission and the
// detection of stalls all use its Reading.
//
// Invariants:
//
//	C1  Rounds do not overlap, and Finish is called only after the whole plan is durable.
//	C2  No round syncs after a failed one.
//	C3  A recovery point that was read before VoidRecoveryPoint does not reach the journal after it.
//
// The committer holds no lock while it calls a Log.
//
// Goroutines: one from Start to Stop, and workers within a round.
package commit
