package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

func TestRedpandaTranslation(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join(root, "docs/start/from-kafka.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Coming from Redpanda\n")
	section, _, _ = strings.Cut(section, "\n## ")

	lint := exec.CommandContext(t.Context(), cluster.Binary(t), "config", "lint", "--data", t.TempDir())
	lint.Env = regexp.MustCompile("KAFKA_\\w+=[^`]+").FindAllString(section, -1)
	out, err := lint.CombinedOutput()
	if len(lint.Env) == 0 || err != nil || !strings.Contains(string(out), " 0 warnings") {
		t.Errorf("lint of %q: %v\n%s", lint.Env, err, out)
	}

	out, err = exec.CommandContext(t.Context(), cluster.Binary(t), "docs", "--search", "redpanda").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "start/from-kafka") {
		t.Errorf("search: %v\n%s", err, out)
	}
}
