// Package bucket defines what the parts of object storage share: the store, the names of objects, a partition's
// manifest, and the pointer to it that the partition's Raft log commits. docs/backup-and-migration/tiering.md describes the feature.
//
//	owner                                          the token of the cluster that may write
//	backups/SEQUENCE                               the cluster's metadata
//	check/                                         objects that test the store, which a cluster ignores
//	transit/NODE/RUN-COUNTER                       encrypted appends on their way to followers, which may be deleted
//	topics/TOPIC-ID/PARTITION/TERM-COUNTER.data    a range of offsets
//	topics/TOPIC-ID/PARTITION/TERM-COUNTER.manifest
//
// Invariants:
//
//	B1  A data object or manifest is immutable, and its name is never reused.
//	B2  A manifest names only its predecessor's objects and objects named after that predecessor, unless it
//	    replaces a lost one.
//	B3  Uploaded records are committed, synced and decided.
//	B4  Every offset from the log start is local or in the committed manifest. In a compacted topic it is local.
//	B5  The objects of the committed manifest and of the newest manifest exist, however late any request arrives.
//	B6  No lock, connection reader, commit round or election waits for the store.
//	B7  A chunk is verified before use. A fault of the store never skips records or causes OFFSET_OUT_OF_RANGE.
//	B8  No tombstone or marker disappears before the records that it covers.
//
// Goroutines: one for each call of a directory store.
package bucket
