package docs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestDeploymentGuide(t *testing.T) {
	dir, blocks := clusterGuide(t, "operate/deploy.md", 5)
	for _, b := range blocks {
		b.run(t, dir, "")
	}
}

// TestSecurityGuide also gives the cluster a bucket and racks, and runs the guide for teams and the checklist before the last block stops it.
func TestSecurityGuide(t *testing.T) {
	t.Setenv("KAFKA_SLUICE_REMOTE_URL", "file://"+t.TempDir())
	t.Setenv("KAFKA_SLUICE_REMOTE_UPLOAD_INTERVAL_MS", "1000")
	dir, blocks := clusterGuide(t, "security/setup.md", 6)
	for i, b := range blocks {
		if i == len(blocks)-1 {
			runTeamsGuide(t, dir)
			runChecklist(t, dir)
		}
		b.script = strings.Replace(b.script, "node.id=$1\n", "node.id=$1\nbroker.rack=zone-$(echo $1 | tr 123 abc)\n", 1)
		b.run(t, dir, "")
	}
}

// check is a row of the checklist: a command, the texts that it must print, and one that it must not.
type check struct {
	command, unwanted string
	wanted            []string
}

func checklist(t *testing.T) (checks []check) {
	text, err := os.ReadFile(filepath.Join(root, "docs/operate/checklist.md"))
	page := strings.NewReplacer("sudo -u sluice ", "", "/etc/sluice/server.properties", "server-1.properties").Replace(string(text))
	for _, row := range regexp.MustCompile("\\| `(sluice [^`]*)` \\| `([^|]*)` \\|").FindAllStringSubmatch(page, -1) {
		wanted, unwanted, _ := strings.Cut(row[2], "`, but not `")
		checks = append(checks, check{row[1], unwanted, strings.Split(wanted, "`, `")})
	}
	if rows := strings.Count(page, "| `sluice "); len(checks) < 9 || len(checks) != rows {
		t.Fatalf("found %d checks in %d rows: %v", len(checks), rows, err)
	}
	return checks
}

// run returns an error unless the check passes.
func (c check) run(t *testing.T, dir, prelude string) error {
	cmd := exec.CommandContext(t.Context(), "bash", "-c", prelude+"\n"+c.command)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	has := func(text string) bool { return strings.Contains(strings.Join(strings.Fields(string(out)), " "), text) }
	if slices.ContainsFunc(c.wanted, func(text string) bool { return !has(text) }) || c.unwanted != "" && has(c.unwanted) {
		return errors.Join(fmt.Errorf("%s must print %q, but not %q:\n%s", c.command, c.wanted, c.unwanted, out), err)
	}
	return nil
}

// runChecklist backs up every topic, and waits until each check passes. Before that, the unwanted texts must appear.
func runChecklist(t *testing.T, dir string) {
	const admin = "export SLUICE_COMMAND_CONFIG=admin.properties"
	await := func(c check) { site.Of(t).Eventually(func() error { return c.run(t, dir, admin) }) }
	for _, c := range checklist(t) {
		if c.unwanted != "" {
			await(check{command: c.command, wanted: []string{c.unwanted}})
		}
	}
	await(check{command: "sluice topic alter --regex '.*' -c remote.storage.enable=true && echo tiered", wanted: []string{"tiered"}})
	for _, c := range checklist(t) {
		await(c)
	}

	const temporary = " --override sluice.data.ephemeral=true" // as the directories of this test are
	await(check{command: "sluice config lint server-1.properties" + temporary, wanted: []string{" 0 warnings"}})
	await(check{command: "sluice cluster health", wanted: []string{"healthy"}, unwanted: "open: "})
}

// TestChecklistFails runs the checklist on a broker that is not fit for production.
func TestChecklistFails(t *testing.T) {
	t.Parallel()
	broker, dir := cluster.Start(t, cluster.Options{Overrides: []string{"sluice.durability=relaxed", "broker.rack=zone-a"}}), t.TempDir()
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\nexport SLUICE_BOOTSTRAP_SERVER=" + broker.Address() + "\n"
	block{script: prelude + "sluice topic create orders; echo listeners=none > server-1.properties"}.run(t, dir, "")
	for _, c := range checklist(t) {
		// Only an earlier release starts a cluster that is not finalized.
		if passes := c.run(t, dir, prelude) == nil; passes != strings.HasPrefix(c.command, "sluice cluster upgrade") {
			t.Errorf("%s: passes is %v", c.command, passes)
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
	blocks = slices.DeleteFunc(blocks, func(b block) bool { return strings.HasPrefix(b.note, "not run:") })
	if len(blocks) < least {
		t.Fatalf("found %d blocks", len(blocks))
	}
	return guideDir(t), blocks
}

// guideDir returns an empty directory but for the binary, which is on the PATH. The test ends the brokers that run there.
func guideDir(t *testing.T) string {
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
	return dir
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
