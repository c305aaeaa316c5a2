// Package upgrade tests this release against earlier ones: rolling upgrades and rollbacks under load from release 0.11 on,
// upgrades of a stopped cluster from every release, finalization of the feature level, and brokers that meet peers, metadata
// or data directories that they cannot work with.
//
// `make upgrade` builds the latest release from git history.
// It also opens the archives in testdata, which hold the files that each release wrote. `make archives` writes those of a new release.
// TestDefaultProducersThroughUpgrade installs the clients of package producers, which need a JDK, Maven, Python and npm.
//
// The tests that need an older binary have the build tag "upgrade", and `make upgrade-all` runs them.
// SLUICE_RELEASED_BIN (0.1), SLUICE_RELEASE_02_BIN and so on name prebuilt binaries. Each test stops the processes and
// goroutines that it starts.
package upgrade
