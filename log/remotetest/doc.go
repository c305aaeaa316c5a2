// Package remotetest is for tests: remote segments that are kept in memory, and whose loads are delayed and fail on
// demand. It starts no goroutine.
package remotetest
