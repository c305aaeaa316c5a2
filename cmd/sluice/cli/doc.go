// Package cli is the command line: one file per verb, each with its own help.
//
// Data goes to stdout, talk to stderr. Exit codes: 0 ok, 1 failed, 2 usage, 3 not found, 4 already
// exists, 5 denied, 6 unreachable or timed out, 130 interrupted.
//
// What is said of a cluster (cluster, partition, topic set-replicas) is asked by Kafka's protocol alone, so that it
// holds for Apache Kafka too; clusterView is what all of it starts from.
//
// Text from clients and brokers is untrusted. Print it only through show, writeTable, writeTo, env.say or a returned
// error: these quote or escape it (escape.go). Pass the arguments of a suggested command through shellArg. Records
// are escaped only on a terminal.
//
// Goroutines: the broker's signal watcher, which ends with the verb; those that ask several brokers at once,
// which the function that starts them waits for; the reader of the input of produce.
package cli
