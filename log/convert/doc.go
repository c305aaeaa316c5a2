// Package convert turns the files of a Kafka data directory into those of a store, in steps that survive a crash:
//
//  1. Kafka's metadata log is renamed to __cluster_metadata-0.kafka.
//  2. The format file gets a pending name, so that no broker starts.
//  3. The store recovers the logs and starts a journal. The caller registers the topics.
//  4. Kafka's metadata log is renamed to __cluster_metadata-0.imported.
//  5. The format file gets its real name, which commits the conversion.
//
// A directory with a format file and the name of step 1 has unregistered topics. A repair runs steps 2 to 5 on it.
//
// Goroutines: those of the store, during Conversion.Run.
package convert
