// Package backup writes the cluster's metadata and group positions to object storage, and restores a cluster from there
// (docs/backup-and-migration/backup.md). FORMAT.md describes a backup.
//
//	active controller   writes and expires backups      writer.go, catalog.go, file.go, settle.go, uploads.go
//	                    takes the steps of a restore    restorer.go, stage.go, cancel.go
//	                    plans a restore                 plan.go, scan.go, resolve.go, removal.go, positions.go
//	                    undoes later deletions          earlier.go, join.go, patch.go
//	                    restores one topic              topic_restorer.go, topic_plan.go, topic_copy.go, topic_positions.go, topic_losses.go
//	                    ends the pause of purges        topic_pause.go
//	group coordinator   reads and writes positions      groups.go
//	every broker        seeds its replicas              seeder.go, topic_seeders.go
//	                    reads the aged backup           aged.go
//	any broker          serves the request              request.go, access.go, list.go
//	                    serves it for one topic         topic_request.go, topic_choice.go, topic_readers.go, topic_cancel.go
//
// The metadata holds the state of a restore, so a new controller continues it and the client may disconnect.
//
// Invariants:
//
//	R1  A cluster writes only backups of its own series, and none during a restore. It inherits a series only by
//	    finishing a restore, and never expires the backups that it has inherited.
//	R2  The backup and the manifests are chosen after the prefix is fenced, and are then fixed in the metadata.
//	R3  No restored partition is opened before the restore is done, so no client sees it without its ACLs, its settings
//	    or the positions of its groups.
//	R4  A restore is done only when a majority of each partition's first replicas is seeded. Any other replica starts
//	    empty, cannot win an election, and receives a snapshot.
//	R5  A restored position lies within the restored offsets of its partition, and has no leader epoch. Its unproven part deletes nothing.
//	R6  A restore claims the prefix only shortly after a client's request, so an abandoned one never takes it back.
//	R7  A restore is done only while the cluster owns the prefix, and the bucket has nothing newer than the seeds.
//	R8  The settings of an outdated backup remove no record that the later settings kept.
//	R9  No position in a backup and no log start in a manifest passes a job before its successor is uploaded.
//	R10 A partition continues from a manifest whose objects all exist and that reaches the last uploaded record, unless the
//	    operator has accepted the loss. The manifest of a compacted log is never rebuilt.
//	    Nor does a rebuilt manifest join the compacted objects of a tiered log to those of another upload.
//	R11 No leader or plan sees a manifest of a restore before its last step, and a restore deletes only what it has written.
//	R12 A backup states each partition's upload, and a plan that finds less reports a loss. No later manifest overrules it
//	    by ending tiering, or by dropping jobs that it has not settled.
//	R13 No leader deletes an object that the old cluster wrote after those from which the partition was restored.
//	R14 The order and the ages of backups come from their sequences, which no wall clock moves after a cluster's first backup.
//	R15 A backup that the operator names gets back the records that were deleted since, from older manifests and their
//	    objects. The plan lists the offsets that no object has. It reads nothing else, so an erased value stays erased.
//	R16 The aged backup is one of the cluster's own, and by the sequences it was complete a whole delete delay ago. What
//	    it shows as deleted has therefore waited for that delay, whichever nodes have restarted since.
//	R17 A restored topic has a new id and its own copy of each object. Until its restore ends, nothing deletes an object of
//	    either id or a backup. R3 to R5 and R15 hold for it.
//	R18 The restore of a topic only adds: it changes no existing topic, object, position or setting. Beside a live
//	    topic it recreates no group.
//	R19 Each attempt to copy a topic first commits a version, and names its manifests by that. Whatever an earlier attempt
//	    still writes is garbage to the topic's first leader.
//	R20 An authorized request to restore a topic first pauses the deletion of all objects and backups. The pause lasts until
//	    an hour after the last request or restore, unless a cancellation without a topic ends it. Only sluice remote prune passes it.
//	    A dry run pauses nothing if the bucket has no deleted record of its topic.
//	R21 The restore of a topic starts only after ACLs have closed the new name to every login that may not
//	    read the old one. That includes the names of its views. A literal Allow on the new name stays in force.
//
// A broker runs one loop each for the controller's work, the restores of topics, the pause and the aged backup, and a few
// tasks while it seeds. The simulator writes backups, but runs no restore.
package backup
