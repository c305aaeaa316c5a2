// Package queuetag extends DescribeShareGroupOffsets with the stuck share partitions that a broker leads.
//
// A request that carries tagged field 0x51E1 receives the same tag in the response, with a list of Stuck as JSON. The
// list does not depend on the groups in the request. Kafka ignores the tag.
//
// Goroutines: none.
package queuetag
