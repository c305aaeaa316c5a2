package docs

import (
	"errors"
	"fmt"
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
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestDeploymentGuide(t *testing.T) {
	dir, blocks := clusterGuide(t, "operate/deploy.md", 5)
	for _, b := range blocks {
		b.run(t, dir, "")
	}
}

// TestSecurityGuide also gives the cluster a bucket, and runs docs/operate/checklist.md before the last block stops it.
func TestSecurityGuide(t *testing.T) {
	t.Setenv("KAFKA_SLUICE_REMOTE_URL", "file://"+t.TempDir())
	t.Setenv("KAFKA_SLUICE_REMOTE_UPLOAD_INTERVAL_MS", "1000")
	dir, blocks := clusterGuide(t, "security/setup.md", 6)
	for i, b := range blocks {
		if i == len(blocks)-1 {
			runChecklist(t, dir)
		}
		b.run(t, dir, "")
	}
}

// runChecklist waits until each command of the checklist prints the texts that its row names.
func runChecklist(t *testing.T, dir string) {
	text, err := os.ReadFile(filepath.Join(root, "docs/operate/checklist.md"))
	rows := regexp.MustCompile("\\| `(sluice [^`]*)` \\| `([^|]*)` \\|").FindAllStringSubmatch(string(text), -1)
	if len(rows) < 10 {
		t.Fatalf("found %d commands: %v", len(rows), err)
	}
	for _, row := range rows {
		script := "export SLUICE_COMMAND_CONFIG=admin.properties\n" + strings.ReplaceAll(row[1], "server.properties", "server-1.properties")
		for _, want := range strings.Split(row[2], "`, `") {
			site.Of(t).Eventually(func() error {
				cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
				cmd.Dir = dir
				if out, err := cmd.CombinedOutput(); !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
					return errors.Join(fmt.Errorf("%s does not print %q:\n%s", row[1], want, out), err)
				}
				return nil
			})
		}
	}
}

// clusterGuide returns a directory and the blocks of a page that starts three brokers, with free ports.
func clusterGuide(t *testing.T, page string, least int) (string, []block) {
	for _, tool := range []string{"openssl", "curl"} {
		if _, err := exec.LookPath(tool); err != nil && os.Getenv(allVar) == "" {
			cluster.SkipUnlessRequired(t, "%v", err)
		}
	}
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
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
	if len(blocks) < least {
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
	return dir, blocks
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
