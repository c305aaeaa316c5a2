// Package prepared tests on real brokers that a prepared transaction stays atomic and can always be completed:
// against clients' markers, with two-phase commit turned off, and with unreadable coordinator records.
//
// The tests run in a bubble, except for the one that races markers against prepare requests on the built binary.
// Those with the build tag "upgrade" also run release 0.1.
//
// Goroutines: those of the tests' clients.
package prepared
