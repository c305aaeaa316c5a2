// Package calls declares the tagged fields with which Sluice extends Kafka's requests and responses.
//
// A client adds a Tag to a request, and the broker adds the same tag to the response. Apache Kafka and releases that
// do not know a tag ignore it, so a client must handle its absence. Values are JSON, except Empty, Text and uses.Report,
// and readers ignore unknown JSON fields. Numbers and encodings are released: a test holds their bytes.
//
// A request of Sluice's own is a Call, whose tag travels in DescribeCluster. To add one, write its row in table.go and its
// handler's row in broker/api/calls.go, whose dispatcher checks the permission and the size. Clients use Send or SendAll.
//
// Goroutines: one for each broker during SendAll.
package calls
