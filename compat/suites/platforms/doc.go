// Package platforms checks the platforms that have no test machine. It type-checks all code and tests for macOS, and
// runs the binary for Linux on arm64 in an emulator.
//
// Goroutines: those of package cluster.
package platforms
