// Package redrive sends the records behind dead letters (KIP-1191) back to their topics, or discards
// them. It is a Kafka client and prints nothing.
//
// Each batch is one transaction that holds the new records and the progress in the dead-letter topic. A run
// can therefore stop at any point, and the next run continues there. The transactional id is fixed, so a new run
// also fences one that is still alive.
//
// The progress is a committed offset, which is that of the first pending dead letter. The offset's metadata lists the
// later dead letters that are finished (package finished, feature level 6). The offset's leader epoch ties both to the
// history of the log: after a loss, the dead letters that have taken the place of lost ones are pending.
//
// The run has the operator's permissions. Where ACLs are enforced, a dead letter therefore chooses a topic only if a broker
// marked it or the operator named that topic (trust.go).
//
// Goroutines: none beyond those of the Kafka client.
package redrive
