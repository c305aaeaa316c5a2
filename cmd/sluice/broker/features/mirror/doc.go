// Package mirror copies topics from another Kafka-protocol cluster and keeps their offsets (docs/backup-and-migration/migrate.md).
//
//	partition leader   records                      copier.go, fetch.go, delivery.go, window.go, cursor.go, begun.go, skip.go, horizon.go, producers.go
//	group coordinator  group positions and settings groups*.go, positions.go, group_settings.go
//	active controller  topics, settings and ACLs    topics.go, settings.go, facts.go, acls.go, chain.go
//	any broker         requests and promotion       manage.go, preview.go, gaps.go, promote.go, force.go, survey.go
//
// The metadata holds the mirrors and their topics. A partition's position is its log end. A compacted partition
// also has a checkpoint in the metadata (M7), and an empty one has a mark there once it follows the source (M8).
//
// Invariants:
//
//	M1  A record has the offset that it has in the source. The log stays dense: a gap becomes part of the next batch.
//	M2  After any interruption, a leader compares its last record with the source before it appends.
//	M3  No local producer has the id of a copied transaction.
//	M4  A copied group offset has no leader epoch, and its unproven part deletes nothing. Neither it nor redrive's metadata passes the local high watermark.
//	M5  Once a broker has responded to a survey at a version, it appends no record for an earlier version.
//	M6  A topic becomes writable only when none of its partitions has an open transaction.
//	M7  A leader copies no gap in which the source may have removed a tombstone or marker for a copied record.
//	M8  A copy skips to the source's log start only when it begins. Later, deleted offsets stop it, unless the source
//	    has acked retention.
//	M9  Without force, a mirror is promoted only if gapsOf finds no gap but those that the request accepts.
//	M10 A copied Allow names one mirrored topic, or one group or transactional id that no local ACL had claimed, unless
//	    sluice.mirror.wide.acls is set.
//	M11 A position that finishes records, or a log start under acked retention, is copied only once every partition has
//	    the records that the source had at that time (hold.go).
//	M12 A replica compacts, or gives up its acked delay, only while its broker has lately seen settings on the source that
//	    allow it (compaction.go).
//	M13 Settings are copied only if two brokers of the source, or its only one, describe them alike (agreement.go).
//
// A broker runs four goroutines for each mirror that is not promoted, and one for each source broker that it fetches
// from, which starts and awaits two more in each round. The feature's task group waits for them.
// They block on the network, so the simulator runs no mirrors.
package mirror
