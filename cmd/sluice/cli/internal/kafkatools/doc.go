// Package kafkatools translates the command lines of Kafka's tools, such as kafka-topics.sh, for health checks, topic jobs
// and quickstarts.
//
// A tool only parses flags and formats results. The work is that of package ops or of a sluice command, which the Host runs.
// Exit codes and standard output follow Kafka 4.4, whose results are recorded in cmd/sluice/cli/testdata/kafka. A flag or
// property that has no translation is an error that names the sluice command to use.
//
// The package does nothing at initialization, because the broker starts from the same binary.
//
// Goroutines: none.
package kafkatools
