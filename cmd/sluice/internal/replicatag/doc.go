// Package replicatag extends Metadata with the replication state that health checks need.
//
// A request that carries tagged field 0x51E0 receives the same tag on each partition of the response, with a State as
// JSON. Apache Kafka and earlier releases ignore the tag. Readers ignore unknown JSON fields.
//
// Goroutines: none.
package replicatag
