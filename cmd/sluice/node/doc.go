// Package node runs a broker as a process. It gives package assembly the machine's file system, clock and network,
// and adds cluster discovery, the listeners and the health checks.
//
//	HTTP listener ► cluster discovery ► assembly ► client listeners
//
// The HTTP listener opens first and closes last, so that /readyz can report the progress of a start or a stop.
//
// A stop transfers leadership while clients are still served, fails the requests that wait in a coordinator, lets the
// server send its remaining responses, and then closes the assembly.
//
// Invariants:
//
//	N1  Stop is bounded by its context. The next start recovers whatever it left unfinished.
//
// Goroutines: those of the parts; Node.Stop stops and waits for all of them.
package node
