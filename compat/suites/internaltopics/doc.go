// Package internaltopics sends every supported API to each broker of a three-broker cluster, naming the metadata log
// and the internal topics by name and by topic id. It compares the error codes with those of Apache Kafka 4.4.0 in
// testdata/kafka.txt, and then verifies that the cluster restarts and accepts changes.
//
// To record Kafka's responses, start a new three-node Kafka cluster with the settings in the test and run
//
//	go test ./compat/suites/internaltopics -record HOST:PORT,HOST:PORT,HOST:PORT
//
// The test deletes that cluster's internal topics.
//
// Goroutines: none.
package internaltopics
