// Package startup turns the configuration that an operator brings into a broker's settings and data directory.
//
// It translates the variables of Kafka's container images and the keys of older Kafka versions. It rejects input
// that would give the broker less replication, less security, a wider bind address or another data directory than it
// asks for.
//
// Earlier releases ignored such input, and applying it to their data could change the node id or shorten retention.
// A data directory without MarkerFile therefore keeps the literal reading, with a warning for each difference.
//
// In Sluice's own images it also stands in for Kafka's: it finds their volumes, reads their files and applies their
// defaults (container*.go). Data that was written without those rules keeps the reading with which it was written.
package startup
