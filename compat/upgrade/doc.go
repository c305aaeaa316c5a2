// Package upgrade tests this release against releases 0.1 and 0.2, which it builds from git history: rolling
// upgrades and rollbacks under load, finalization of the feature level, and brokers that meet metadata or
// data directories that they cannot read.
//
// `make upgrade` runs the tests, and `make test` does not. SLUICE_RELEASED_BIN and SLUICE_RELEASE_02_BIN name prebuilt
// binaries of the two releases. Each test stops the processes and goroutines that it starts.
package upgrade
