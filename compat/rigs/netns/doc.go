// Package netns gives each broker of a test a network namespace, and drops the packets between any two ends. It needs root and
// iproute2. A process can have one Network at a time.
//
// The package starts no goroutines.
package netns
