// Package registrytag extends DescribeCluster with the URL of the responding broker's schema registry, so that a client
// finds the registry without permission to read the broker's settings.
//
// A request that carries tagged field 0x51E8 receives the same tag with the URL, if the broker serves a registry.
// Apache Kafka and earlier releases ignore the tag.
//
// Goroutines: none.
package registrytag
