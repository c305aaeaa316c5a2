// Package overload tests, in a bubble, that a bulk load does not stall the other clients. Its tests need the build tag
// synctests. Syncs take virtual time in proportion to their bytes, so the latencies do not depend on the machine.
//
// The model in replica/internal/admission covers links and more kinds of disks, and "make bench CASE=overload" real ones.
//
// Goroutines: each test waits for its own.
package overload
