package site

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// Prometheus returns the path of prometheus or promtool: the one that make tools has unpacked, or else the one on the PATH.
func Prometheus(t testing.TB, program string) string {
	t.Helper()
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	path, err := exec.LookPath(filepath.Join(cache, "sluice/tools/prometheus/usr/bin", program))
	if err != nil {
		path, err = exec.LookPath(program)
	}
	if err != nil {
		cluster.SkipUnlessRequired(t, "%v; run make tools", err)
	}
	return path
}
