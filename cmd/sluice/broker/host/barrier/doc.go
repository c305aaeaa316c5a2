// Package barrier decides when a copy of a cluster, in a bucket or on a standby, may treat records as finished.
//
// A job's successor is its dead letter, and a dead letter's successor is the redriven job. Each is written before its
// predecessor counts as finished, but to any partition, so it may be copied later. A copy therefore adopts a position or
// a log start only once every copied partition has reached the end that it had after that value was read.
//
// A successor can be finished and deleted before it is copied. Its own successor may follow those ends, so a value that
// had to wait takes another round, with new ends. Each further round covers one such successor. A copy that reports
// the offsets that it has skipped takes rounds until one has no skip, which covers any number.
//
// Goroutines: none.
package barrier
