// Package remotetest is for tests: an object store in memory, whose requests are delayed and fail on demand, and a
// way to move a log's segments into it. It starts no goroutine.
package remotetest
