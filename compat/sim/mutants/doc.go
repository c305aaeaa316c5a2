// Command mutants plants bugs and checks that a test finds each.
//
//	table.go ──► overlay with all bugs ──► go test -c, once per package ──► each bug's test, with that bug selected
//
// Invariants:
//
//	M1  The source tree is not changed.
//	M2  A bug counts as found only if its test fails with the bug, and passes without it.
//	M3  The exit status is 1 if a bug is not found, does not compile, or no longer applies.
//
// Goroutines: none.
package main
