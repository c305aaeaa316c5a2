// Package schema validates the structure of a request before kmsg decodes it.
//
// kmsg limits an array only by the bytes left in the frame, accepts null for any array or byte
// field, and accepts compact strings of any length. A few megabytes of empty elements would decode
// into gigabytes. Check walks the encoded request without allocating, applies Kafka's limits, and
// estimates the memory needed to handle it.
//
// The field layouts in requests_*.go are generated from Apache Kafka's message definitions. Run
// `make schema` after adding an API to the request table.
//
// Goroutines: none.
package schema
