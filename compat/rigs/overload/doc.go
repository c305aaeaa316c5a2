// Package overload has the two sides of a test or benchmark of overload: a bulk Load, and a small Application that records
// how long its requests take meanwhile. Both use franz-go, and work with any Kafka broker, in a bubble too.
//
// Goroutines: Load.Run waits for its own. Those of an Application end with Close.
package overload
