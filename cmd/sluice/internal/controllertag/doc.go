// Package controllertag extends DescribeCluster with the dedicated controllers, which a broker does not list otherwise.
//
// A request that carries tagged field 0x51F2 receives the same tag with a list of Controller as JSON, if the client has
// Describe on the cluster. Apache Kafka and earlier releases ignore the tag.
//
// A DescribeQuorum request with the same tag receives a quorum.Verdict as JSON.
//
// Goroutines: none.
package controllertag
