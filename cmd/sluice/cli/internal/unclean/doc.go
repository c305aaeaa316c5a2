// Package unclean recovers partitions and metadata that have no intact majority, on the data directories of stopped
// brokers (docs/operate/recover.md).
//
//	Open ► Survey of each broker ► NewPlan ► Refine and Apply on each machine ► meta.CompleteRecovery at the next start
//
// Open changes nothing: it runs log recovery on an overlay. No step deletes a record that the chosen copy lacks.
//
// NewPlan is a pure function of the surveys and does not depend on their order. Brokers on different machines therefore
// choose the same copies by exchanging surveys as files. The manifests in object storage are one more input,
// which every machine reads for itself (ReadBucket). Only ReadBucket starts goroutines, and it waits for them.
package unclean
