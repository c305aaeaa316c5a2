// Package smoke runs the main job once on three brokers of the built binary: writes, a transaction, a kill and a lookup.
// It is the last step of make test, and needs no build tag, so that nothing is compiled twice.
//
// Goroutines: none.
package smoke
