// Package cluster reports the status and health of a cluster to the command line, the HTTP API and the console.
//
// Inspect collects a View through the Kafka protocol, so it also works with Apache Kafka. The reports are pure functions
// of a View. Sluice's leaders add their verdict on which replicas have caught up (calls.Replicas), which is the one
// that /readyz and safe-to-restart use. Without it, the ISR decides. Health adds the problems that each broker reports
// (calls.Problems). Only one broker sends all partitions. The others send their own, and a digest of the rest (calls.Brief).
//
// Goroutines: one per broker during a call, which waits for them.
package cluster
