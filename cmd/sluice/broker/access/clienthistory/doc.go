// Package clienthistory keeps a broker's client history: which client has performed which operation on which resource in the last
// 35 days. It only observes. Recorder.Note returns nothing, so no decision can depend on it.
//
// Ages count the broker's running time on the monotonic clock. Neither downtime nor a jump of the wall clock makes
// anything older; wall times are only displayed. Report.WatchedMs is the running time since the last gap that may hide a use.
//
// The rows have a memory limit. Beyond it, fold.go merges rows of the heaviest user. The last use of an existing topic
// is never lost in that way.
//
// The file is a copy of the rows, and a broker also runs without it. Releases before 0.13 ignore it, and 0.13 must be
// able to read it: only its head can get new fields.
//
// Lock order: Recorder.querying, Recorder.folding, Recorder.mu, client.mu. Goroutines: one loop of a task.Group, which Close ends.
package clienthistory
