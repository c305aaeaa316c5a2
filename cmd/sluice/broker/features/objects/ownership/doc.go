// Package ownership keeps two clusters from writing one object storage prefix, and purges the objects of deleted
// topics. A copied data directory has the same cluster id, so ownership rests on tokens that never repeat.
//
//	Guard    the bucket.Store for all other packages: rejects writes and deletions outside the lease
//	machine  the pure state of one process: decides when the controller writes a token, and which
//	Service  reads the owner object on every node, and writes it on the active controller
//	purger   on the active controller
//
// Invariants:
//
//	O1  A token is committed to the metadata before it is written, and only over a known token, into an empty prefix
//	    that the cluster has never owned, or by Claim.
//	O2  A write or deletion starts within one lease of the start of a read that returned a known token.
//	O3  That token was committed after this process started. The controller replaces an older token only after two
//	    intervals, in which a running original would have replaced it. So a copy of a running cluster never writes.
//	O4  A claim carries a fence, and a token with a fence grants no lease. The owner object states the lease, and
//	    no node takes a longer one. The controller lifts the fence when the longer of its own and the previous owner's
//	    lease has passed since it first read the fence.
//	O5  A topic's objects are deleted only after its deletion has committed, a backup without the topic was written,
//	    and the delete delay has passed.
//	O6  A claim ends the tenure of every node, because its fence outlasts their leases. Only the first claim of an
//	    empty prefix has no fence.
//	O7  The token of that claim grants no lease either, so a cluster never relies on a store that forbids overwrites.
//	O8  A directory can be unmounted during a lease, and then looks empty. Its owner object is therefore read again
//	    before each change, and after a listing or a missing object.
//
// Goroutines: two loops. Close cancels them and waits.
package ownership
