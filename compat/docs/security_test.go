package docs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestSecurityGuide runs the commands of docs/security.md on free ports.
func TestSecurityGuide(t *testing.T) {
	for _, tool := range []string{"openssl", "curl"} {
		if _, err := exec.LookPath(tool); err != nil && os.Getenv(allVar) == "" {
			cluster.SkipUnlessRequired(t, "%v", err)
		}
	}
	text, err := os.ReadFile(filepath.Join(root, "docs/security.md"))
	if err != nil {
		t.Fatal(err)
	}
	free := map[string]string{}
	blocks := parseBlocks(regexp.MustCompile(`\b19\d9\d\b`).ReplaceAllStringFunc(string(text), func(port string) string {
		if free[port] == "" {
			free[port] = strconv.Itoa(ports.Free(t, 1)[0])
		}
		return free[port]
	}))
	if len(blocks) < 6 {
		t.Fatalf("found %d blocks", len(blocks))
	}
	dir := t.TempDir()
	if err := os.Symlink(cluster.Binary(t), filepath.Join(dir, "sluice")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
	t.Cleanup(func() {
		for _, node := range []string{"1", "2", "3"} {
			stopGuideBroker(t, dir, node)
		}
	})
	for _, b := range blocks {
		b.run(t, dir, "")
	}
}

// stopGuideBroker kills a broker that the guide has not stopped, and waits until it releases its data directory.
func stopGuideBroker(t *testing.T, dir, node string) {
	if text, err := os.ReadFile(filepath.Join(dir, "broker-"+node+".pid")); err == nil {
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL) // It may have exited already.
		}
		output, _ := os.ReadFile(filepath.Join(dir, "broker-"+node+".log"))
		t.Logf("broker %s:\n%s", node, output)
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		lock, err := vfs.OS().Lock(filepath.Join(dir, "data-"+node, "LOCK"))
		if err == nil {
			_ = lock.Close()
		}
		if !errors.Is(err, vfs.ErrLocked) {
			return
		}
	}
	t.Errorf("broker %s did not stop", node)
}
