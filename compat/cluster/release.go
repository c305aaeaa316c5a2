package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

const (
	// releasedCommit is the release at feature level 1.
	releasedCommit = "2d8f9d3"
	// releasedBinaryVar names the environment variable that points to a prebuilt binary of that commit.
	releasedBinaryVar = "SLUICE_RELEASED_BIN"
)

// released is the build that the tests of one process share. Main removes its directory.
var released struct {
	once      sync.Once
	dir, path string
	err       error
}

// ReleasedBinary returns the path of the previous release's binary. It builds the binary from git history
// on first use, unless SLUICE_RELEASED_BIN is set.
func ReleasedBinary(t testing.TB) string {
	t.Helper()
	released.once.Do(func() {
		if path := os.Getenv(releasedBinaryVar); path != "" {
			released.path, released.err = filepath.Abs(path)
		} else if released.dir, released.err = os.MkdirTemp("", "sluice-released-"); released.err == nil {
			released.path, released.err = buildReleased(released.dir)
		}
	})
	if released.err != nil {
		t.Fatalf("failed to build release %s (a shallow clone needs `git fetch --unshallow`): %v", releasedCommit, released.err)
	}
	return released.path
}

func buildReleased(dir string) (string, error) {
	archive, binary := filepath.Join(dir, "source.tar"), filepath.Join(dir, "sluice")
	for _, line := range [][]string{
		{"git", "-C", Root(), "archive", "-o", archive, releasedCommit},
		{"tar", "-xf", archive},
		// With -trimpath the build cache is independent of the temporary directory.
		{"go", "build", "-trimpath", "-buildvcs=false", "-o", binary, "./cmd/sluice"},
	} {
		command := exec.Command(line[0], line[1:]...)
		command.Dir, command.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
		if out, err := command.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", command, err, out)
		}
	}
	return binary, nil
}

// SetBinary selects the binary for the broker's next start.
func (b *Broker) SetBinary(path string) { b.binary = path }
