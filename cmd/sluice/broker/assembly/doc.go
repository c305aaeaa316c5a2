// Package assembly wires the parts of a broker together. The binary, the simulator and the test rigs all run this
// code; they differ only in the file system, clock, randomness and transport that they pass in. Listeners, HTTP and
// cluster discovery belong to package node.
//
//	Recover          store
//	OpenMetadata     member (in a cluster) ► engine ► controller
//	Start            pending deletions ► early features ► partitions ► coordinators ► other features ► request handlers
//	StopCoordinators retries, then features and coordinators in reverse order
//	Close            controller ► transport ► engine ► views ► store
//
// To add a feature, add a row to features.All; for a coordinator, to coordinatorTable. To pass a new setting to open
// partitions, extend partitionSet.configure; for a broker-wide setting, extend Broker.applySettings.
//
// Invariants:
//
//	N1  The partitions of a metadata image are open, with its settings, before the handlers see the image and
//	    before the command that produced it gets its response. A partition that fails to open is retried. N3 is the exception.
//	N2  The files of a partition are removed only because of a committed metadata record.
//	N3  In a cluster, an image waits for one batch of the partitions of new topics. The others are opened between later images, and
//	    the requests that create them respond after their last batch (open_queue.go).
//
// Goroutines: those of the parts, and the loops that open queued partitions, reopen failed ones and renew the lease of the settings.
// Close waits for all of them.
package assembly
