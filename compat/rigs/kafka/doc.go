// Package kafka runs brokers of Apache Kafka for a test, through the script of the same name.
//
// Each running broker has one goroutine, which waits for its exit. The test's cleanup kills the broker and waits for it.
package kafka
