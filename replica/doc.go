// Package replica holds what makes one partition live: package engine leads it, hands out its
// high watermark and wakes who waits for it.
//
//	replica/engine      partitions led by this broker: append, read, high watermark, waits
//	replica/group       one partition's Raft group, as a state machine over its log
//	replica/liveness    heartbeats between brokers, failure detection and the leader table
//	replica/member      connects the engine, liveness and the transport in one broker
//	replica/transport   the wire between brokers: raft messages, liveness, calls, streams
//
// Package internal/admission decides when the engine accepts a write, and internal/leadership when a leader gives way.
//
// It knows the log below and nothing of controllers, groups or transactions above: they are told
// to it as plain values.
package replica
