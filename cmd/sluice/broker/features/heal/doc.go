// Package heal gets unusable replicas re-replicated (G18). A broker reports its offline replicas to their leaders until
// the metadata has replaced them. On a full disk it also discards tiered replicas that can neither catch up nor evict.
//
// Goroutines: one loop, which is idle while all replicas are usable.
package heal
