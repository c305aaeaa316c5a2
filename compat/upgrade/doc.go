// Package upgrade tests this release against the previous one, which it builds from git history: rolling
// upgrades and rollbacks under load, finalization of the feature level, and brokers that meet metadata or
// data directories that they cannot read.
//
// `make upgrade` runs the tests, and `make test` does not. SLUICE_RELEASED_BIN names a prebuilt
// binary of the previous release. Each test stops the processes and goroutines that it starts.
package upgrade
