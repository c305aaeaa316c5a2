// Package groupadmin inspects and changes classic, consumer, share and streams groups through one model. It
// uses only the Kafka protocol and prints nothing. Every operation retries retriable errors until its context ends.
//
// Goroutines: none beyond those of the Kafka client.
package groupadmin
