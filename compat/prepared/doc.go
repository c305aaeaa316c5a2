// Package prepared tests on real brokers that a prepared transaction stays atomic and can always be completed:
// against clients' markers, with two-phase commit turned off, and with unreadable coordinator records.
//
// The tests with the build tag "upgrade" also run the previous release.
//
// Goroutines: those of the tests' clients.
package prepared
