// Package retry repeats client requests that fail while leaders are elected or coordinators load.
// It starts no goroutine.
package retry
