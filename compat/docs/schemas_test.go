package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

// TestSchemasGuide runs the commands of docs/develop/schemas.md on one broker.
func TestSchemasGuide(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil && os.Getenv(allVar) == "" {
		cluster.SkipUnlessRequired(t, "%v", err)
	}
	text, err := os.ReadFile(filepath.Join(root, "docs/develop/schemas.md"))
	blocks := parseBlocks(string(text))
	if len(blocks) < 4 {
		t.Fatalf("found %d blocks: %v", len(blocks), err)
	}
	broker := cluster.Start(t, cluster.Options{Registry: true, Overrides: []string{"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"}})
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\nREGISTRY=" + broker.RegistryURL() + "\n"
	dir := t.TempDir()
	for _, b := range blocks {
		b.script = prelude + b.script
		b.run(t, dir, broker.Address())
	}
}
