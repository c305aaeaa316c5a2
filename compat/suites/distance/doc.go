// Package distance tests clusters whose brokers are far apart, in a bubble. Its tests need the build tag synctests.
//
// TestRoundTrips bounds each everyday operation by a number of round trips between brokers. Syncs and computation take no
// virtual time, so the elapsed time counts the round trips. The clients keep franz-go's pauses after an error, so an error
// that a retry hides also breaks a bound. To add an operation, call meter.within in the function of its feature.
//
// TestHistory runs the clients and the checker of package history through faults, in each of bubble.Layouts.
//
// TestPipelinesKeepTheirOrder compares random pipelines of requests with the same requests sent one at a time.
// TestResponsesNeverGoBack pipelines every pair of APIs while other clients change the state. A new API needs an entry in probes.
//
// Goroutines: each test waits for its own.
package distance
