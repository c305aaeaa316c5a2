// Package jobs tracks the background jobs of a broker that fail, and spaces their retries.
//
// A job reports the result of every attempt to the broker's Tracker, from which health names those that keep failing.
// A job without a short period of its own retries after the backoff that the Tracker returns, or through a Queue.
//
// Goroutines: none.
package jobs
