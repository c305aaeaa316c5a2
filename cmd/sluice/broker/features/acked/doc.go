// Package acked implements retention.policy=acked. The leader of a partition periodically reads the position of
// every listed group and moves the log start to the lowest one.
//
//	tick ► read positions ► refresh the metadata ► move log starts ► next tick
//
// A position is a committed offset, or the start offset of a share partition. Coordinators respond only with
// durable state, so an open transaction or an unconfirmed acknowledgement deletes nothing. The package stores
// only when records were finished (delay.go). A new leader needs none of that, and starts with its next round.
//
// Invariants:
//
//	K1  The log start never passes the position that a listed group had during the round, nor the last stable offset.
//	K2  A group without a position blocks the partition. So does a position that is unreadable or past the log's end.
//	K3  The list of groups is newer than the positions, so a broker with stale metadata cannot ignore an added group.
//	K4  Nothing is deleted unless that metadata lets the author of the topic's acked retention delete from it.
//	K5  A position counts only up to the end of its leader epoch, because the log may have lost records since (history.go).
//	K6  A tiered dead letter stays until it is uploaded, unless the disk is low. A job that keeps failing and being
//	    redriven would otherwise never reach the bucket, and no backup could count its first form as finished.
//	K7  A record stays for retention.acked.delay.ms after a round has found it finished, unless a replica's disk is low.
//	K8  OffsetFetch gives a listed consumer group the log start instead of no offset or a lower one. It lowers
//	    an offset only if the log has lost records below it since the commit (resume.go).
//	K9  A consumer below the log start continues there, whether it is listed or not (package api, readOrSkip).
//	K10 A mirrored partition follows its source, unless a replica's disk is low. It then gives up the delay, by positions
//	    that have passed the mirror's barrier.
//
// Goroutines: one loop, one for each concurrent read of a round, and one for each OffsetFetch or reset of a listed group.
package acked
