// Package mainjob tests the broker's main job on whole clusters in a bubble: what was acknowledged is delivered once and in
// order, through each fault that a bubble can inject. It is part of make test-all, and runs under the race detector.
//
// Goroutines: each test waits for its own.
package mainjob
