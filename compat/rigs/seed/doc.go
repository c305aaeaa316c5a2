// Package seed gives the randomized tests on real brokers their first seed.
//
// The seed follows from the commit, so CI draws the faults that the author ran, and each commit draws new ones.
// SLUICE_SOAK_SEED overrides it, which is how make soak tries others.
//
// Goroutines: none.
package seed
