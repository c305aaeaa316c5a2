package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// release is a released commit, and its binary.
type release struct {
	commit string
	// variable names the environment variable that points to a prebuilt binary.
	variable string

	once  sync.Once
	path  string
	err   error
	built atomic.Bool // path is set
}

// releases has the commits of RELEASED in the Makefile. Release 0.n is at index n-1.
var releases = [...]release{
	{commit: "2d8f9d3", variable: "SLUICE_RELEASED_BIN"},
	{commit: "1348085", variable: "SLUICE_RELEASE_02_BIN"},
	{commit: "9a30bd80", variable: "SLUICE_RELEASE_03_BIN"},
	{commit: "30fe13f9", variable: "SLUICE_RELEASE_04_BIN"},
	{commit: "a64e3349", variable: "SLUICE_RELEASE_05_BIN"},
	{commit: "b9282887", variable: "SLUICE_RELEASE_06_BIN"},
	{commit: "65430c51", variable: "SLUICE_RELEASE_07_BIN"},
	{commit: "ffb3d521", variable: "SLUICE_RELEASE_08_BIN"},
	{commit: "3bcef3ec", variable: "SLUICE_RELEASE_09_BIN"},
	{commit: "f8ab2d1a", variable: "SLUICE_RELEASE_10_BIN"},
	{commit: "21fbca5b", variable: "SLUICE_RELEASE_11_BIN"},
	{commit: "5de1d5db", variable: "SLUICE_RELEASE_12_BIN"},
	{commit: "f2f97b96", variable: "SLUICE_RELEASE_13_BIN"},
}

// ReleasedBinary returns the path of the binary of release 0.1, which has feature level 1. compat/release.sh builds it
// from git history and keeps it for later runs, unless SLUICE_RELEASED_BIN is set.
func ReleasedBinary(t testing.TB) string {
	t.Helper()
	return releases[0].binary(t)
}

// BinaryOfRelease is ReleasedBinary for a commit of RELEASED in the Makefile.
func BinaryOfRelease(t testing.TB, commit string) string {
	t.Helper()
	for i := range releases {
		if releases[i].commit == commit {
			return releases[i].binary(t)
		}
	}
	t.Fatalf("release %s is missing from compat/rigs/cluster/release.go", commit)
	return ""
}

func (r *release) binary(t testing.TB) string {
	t.Helper()
	r.once.Do(func() {
		if path := os.Getenv(r.variable); path != "" {
			r.path, r.err = filepath.Abs(path)
		} else {
			r.path, r.err = buildReleased(r.commit)
		}
	})
	if r.err != nil {
		t.Fatalf("failed to build release %s (a shallow clone needs `git fetch --unshallow`): %v", r.commit, r.err)
	}
	r.built.Store(true)
	return r.path
}

// releaseEnv returns the variables with which a binary must run.
//
// Release 0.1 starts to dial a peer just before it registers that peer for heartbeats. If another thread completes the
// handshake in between, the two brokers consider each other down until one restarts. With a single processor, the
// goroutine that dials gets no thread of its own, and the registration runs when the dial first waits, at the latest.
func releaseEnv(binary string) []string {
	if releases[0].built.Load() && binary == releases[0].path {
		return []string{"GOMAXPROCS=1"}
	}
	for i := range releases[:releasesWithoutEphemeral] {
		if releases[i].built.Load() && binary == releases[i].path {
			return nil
		}
	}
	return []string{EphemeralEnv}
}

// EphemeralEnv is the variable with which a broker accepts a test's temporary directory without a warning.
const EphemeralEnv = "KAFKA_SLUICE_DATA_EPHEMERAL=true"

// releasesWithoutEphemeral is the number of releases that would log EphemeralEnv as an unknown setting.
const releasesWithoutEphemeral = 10

func buildReleased(commit string) (string, error) {
	var output strings.Builder
	command := exec.Command("bash", filepath.Join(Root(), "compat", "release.sh"), commit)
	command.Stderr = &output

	path, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", command, err, &output)
	}
	return strings.TrimSpace(string(path)), nil
}

// SetBinary selects the binary for the broker's next start.
func (b *Broker) SetBinary(path string) { b.binary = path }
