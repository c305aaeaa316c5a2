package site

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// NPM installs the packages that dir/package-lock.json pins, once for each lock file, and returns the directory in
// the user's cache that has their node_modules. Without npm it skips the test, unless skipping is forbidden.
func NPM(t testing.TB, dir string) string {
	t.Helper()
	for _, program := range []string{"node", "npm"} {
		if _, err := exec.LookPath(program); err != nil {
			cluster.SkipUnlessRequired(t, "install Node.js and npm: %v", err)
		}
	}
	pinned, err := os.ReadFile(filepath.Join(dir, "package-lock.json"))
	Must(t, err)
	cache, err := os.UserCacheDir()
	Must(t, err)
	to := filepath.Join(cache, "sluice", "npm", fmt.Sprintf("%.8x", sha256.Sum256(pinned)))
	Must(t, os.MkdirAll(to, 0o755))
	lock, err := os.Open(to)
	Must(t, err)
	defer lock.Close()
	Must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	done := filepath.Join(to, "installed")
	if _, err := os.Stat(done); err == nil {
		return to
	}
	for _, name := range []string{"package.json", "package-lock.json", ".npmrc"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		Must(t, err)
		Must(t, os.WriteFile(filepath.Join(to, name), data, 0o644))
	}
	install := exec.CommandContext(t.Context(), "npm", "ci")
	install.Dir = to
	if output, err := install.CombinedOutput(); err != nil {
		cluster.SkipUnlessRequired(t, "npm cannot install the packages of %s: %v: %s", dir, err, bytes.TrimSpace(output))
	}
	Must(t, os.WriteFile(done, nil, 0o644))
	return to
}
