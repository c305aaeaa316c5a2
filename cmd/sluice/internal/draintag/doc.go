// Package draintag lets a client tell whether a broker is empty, although Metadata omits the topics that the client
// may not describe. It uses tagged field 0x51F3, which Apache Kafka and earlier releases ignore.
//
//	DescribeCluster    The response has the tag with Counts as JSON, if the client has Describe on the cluster.
//	UnregisterBroker   The controller rejects a broker that has replicas with INELIGIBLE_REPLICA. The response has the tag.
//
// Goroutines: none.
package draintag
