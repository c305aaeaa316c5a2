// Package catalog gives a broker the parsed schemas of its metadata image. The registry's API, validation on produce
// and field filters share one Catalog.
//
// Invariants:
//
//	C1  The cache holds at most maxCacheBytes, or else a single schema. An id is never rebound, so no entry goes stale.
//	C2  A refresh covers everything that was committed before it was requested. At most one is in flight.
//
// The package starts no goroutine.
package catalog
