// Package remotetest is for tests: remote segments and an object store that are kept in memory, and whose requests
// are delayed and fail on demand. It starts no goroutine.
package remotetest
