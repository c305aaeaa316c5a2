// Package kafkaproto is the wire: the names, numbers and errors of Kafka's protocol that every
// layer above shares. It imports nothing of ours.
//
//	kafkaproto           ids, error classes
//	kafkaproto/ask       FindRecords and its client: lookup by key, id or offset
//	kafkaproto/batch     record batch v2: view, check, patch, build, compress
//	kafkaproto/capacity  how full the limits are that fill over time
//	kafkaproto/clock     time as an interface
//	kafkaproto/coverage  checks that a list of groups or transactions is complete
//	kafkaproto/feature   the feature level, which gates disk and peer formats
//	kafkaproto/history   stored positions in a log that may have lost records
//	kafkaproto/isolate   whole brokers in virtual time, for tests
//	kafkaproto/jobs      failures and retries of background jobs
//	kafkaproto/memory    the memory budget for decoding and decompression
//	kafkaproto/mirrors   the Mirrors API and its client
//	kafkaproto/network   lets a test replace TCP
//	kafkaproto/phases    protocol additions for two-phase commit (KIP-939)
//	kafkaproto/ports     free ports for tests
//	kafkaproto/seen      partition reassignments conditional on the observed replicas
//	kafkaproto/remotestorage  the RemoteStorage API
//	kafkaproto/restore   the RestoreCluster API
//	kafkaproto/server    listeners and connections
//	kafkaproto/spelling  the edit distance of names
//	kafkaproto/task      goroutines with an owner
//	kafkaproto/testcert  CAs and certificates for tests
//	kafkaproto/textfile  the text of the files that people save
//	kafkaproto/tier      iteration counts of randomized tests
//	kafkaproto/units     durations as users type them
//
// Invariants:
//
//	K1  Bytes from the network never panic and never allocate more than they prove.
//	K2  A client's fault is a Kafka error code (kerr), never a dropped connection where Kafka
//	    answers.
//	K3  Corruption is marked (MarkCorrupt) and tested with one predicate (IsCorrupt).
//
// This package starts no goroutine.
package kafkaproto
