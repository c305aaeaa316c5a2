// Command schemagen generates the request layouts of cmd/sluice/internal/schema from the message
// definitions in Apache Kafka's client library. It covers the APIs in api.Table.
//
//	schemagen KAFKA_CLIENTS_JAR OUTPUT_FILE
//
// Goroutines: none.
package main
