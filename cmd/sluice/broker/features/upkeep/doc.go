// Package upkeep reports what goes wrong slowly: background jobs that keep failing, and limits that are filling up.
//
// Both are warnings, because no client is affected yet. A probe or a scrape reads the last sample of the limits, and so
// takes no lock of a partition or a coordinator.
//
// Goroutines: one loop samples the limits.
package upkeep
