// Package shard defines the contract between a coordinator shard and the group protocols that run in it.
//
// Each protocol is a pure state machine that owns its groups and its record types. The shard owns the committed
// offsets, and consults a group through the Group interface before it changes them.
//
// Replay must accept any order of keys, because compaction keeps only the last record of each key. It must also accept
// any prefix of the records of one step, because a step may span several batches.
package shard
