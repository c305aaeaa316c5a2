// Package share delivers records to share groups (KIP-932) and stores their acknowledgements. Membership belongs to
// package group. FORMAT.md describes the stored state and the peer messages.
//
//	ShareFetch, ShareAcknowledge ──► session ──► partition (on the leader) ◄── internal/source ◄── log
//	                                                │ internal/window
//	                         checkpoints, dead letters
//	                                                ▼
//	share offsets APIs ──────────────────────► internal/route ──► coordinator: internal/state on __share_group_state
//	                                                          └─► leader of the dead-letter partition
//
// A leader opens a share partition at its first fetch. After a failover the coordinator also asks the new leader to
// open it, so that metrics and pending dead letters do not depend on a consumer. It opens those of a listed group with
// delays and dead letters in any case.
//
// Invariants:
//
//	Q1  An acknowledgement succeeds only after a checkpoint that includes it is committed. With DeferTag, a later
//	    response may report that.
//	Q2  Records are sent only after a checkpoint or the Raft group has confirmed, since the request arrived, that
//	    no other leader has opened the share partition. A confirmed accept is therefore final.
//	Q3  A dead letter is written after the rejection is durable and before the record is archived. It can be
//	    written more than once.
//	Q4  Acquisition locks end with the session, the leadership or a change of source.Rules. Under key order, records
//	    are sent only after a checkpoint holds the end of their lock, and the next leader withholds them until then.
//	Q5  A group that acked retention lists passes a record only as skips.go allows.
//	Q6  A head describes the log up to the end of the head's leader epoch. A leader removes the offsets after that from
//	    the stored state before it stores its own epoch (history.go).
//	Q7  Unless its settings say so, a group delivers no record with a malformed delay, and acked retention deletes no failed
//	    record that has no copy (kept.go).
//
// Lock order: exchange.mu, partition.mu, then sessions.mu or partitions.mu.
//
// Goroutines: the coordinator's workers and route.Tasks. Service.Close waits for both. With Options.Workers = 0
// there are none, and everything runs on the caller or on timers of the clock.
package share
