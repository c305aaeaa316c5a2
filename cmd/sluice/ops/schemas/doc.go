// Package schemas lists, registers, compares, deletes and copies schemas, and encodes JSON with them.
// It is a client of the Schema Registry REST API, so it works with Sluice's registry and with others.
//
// Goroutines: those of HTTP connections, which Registry.Close ends.
package schemas
