// Package route carries share state requests to the leader of a partition, which may be this broker. Requests that
// queue up for the same destination travel in one peer call.
//
// Router.Send and Tasks never call back on the goroutine of their caller, which may therefore hold its locks.
//
// Goroutines: Tasks owns them and Tasks.Close waits for them. In a simulation there are none.
package route
