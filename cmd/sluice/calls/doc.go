// Package calls declares the tagged fields with which Sluice extends Kafka's requests and responses.
//
// A client adds a Tag to a request, and the broker adds the same tag to the response. Apache Kafka and releases that
// do not know a tag ignore it, so a client must handle its absence. Values are JSON, except Empty and Text, and readers
// ignore unknown JSON fields. Numbers and encodings are released: a test holds their bytes.
//
// Goroutines: none.
package calls
