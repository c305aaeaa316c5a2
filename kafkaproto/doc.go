// Package kafkaproto has the names, numbers and errors of Kafka's protocol. It imports nothing of Sluice. Its folder is the
// lowest layer, so it also has the utilities and the test support that all other layers share.
//
// The protocol and Sluice's additions to it:
//
//	ask            FindRecords and its client: lookup by key, id or offset
//	batch          record batch v2: view, check, patch, build, compress
//	coverage       checks that a list of groups or transactions is complete
//	feature        the feature level, which gates disk and peer formats
//	history        stored positions in a log that may have lost records
//	mirrors        the Mirrors API and its client
//	phases         protocol additions for two-phase commit (KIP-939)
//	remotestorage  the RemoteStorage API
//	restore        the RestoreCluster API
//	seen           partition reassignments conditional on the observed replicas
//	server         listeners and connections
//
// Utilities:
//
//	capacity       how full the limits are that fill over time
//	clock          time as an interface
//	jobs           failures and retries of background jobs
//	memory         the memory budget for decoding and decompression
//	network        lets a test replace TCP
//	spelling       the edit distance of names
//	task           goroutines with an owner
//	textfile       the text of the files that people save
//	units          durations as users type them
//
// Test support:
//
//	isolate        whole brokers in virtual time
//	ports          free ports
//	testcert       CAs and certificates
//	tier           iteration counts of randomized tests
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
