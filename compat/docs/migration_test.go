package docs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

// TestMigrationGuide runs the commands of docs/migration.md on three single-node clusters.
func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(root, "docs/migration.md"))
	blocks := parseBlocks(string(text))
	if len(blocks) < 7 {
		t.Fatalf("found %d blocks: %v", len(blocks), err)
	}
	o := cluster.Options{Overrides: []string{"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"}}
	old, primary, standby := cluster.Start(t, o), cluster.Start(t, o), cluster.Start(t, o)
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\n" +
		"OLD=" + old.Address() + " NEW=" + primary.Address() + " STANDBY=" + standby.Address() + "\n"
	setup := block{script: `sluice topic create orders -p 1
printf 'first\nsecond\nthird\n' | sluice produce orders
sluice consume orders -g billing -n 2`}
	dir := t.TempDir()
	for _, b := range append([]block{setup}, blocks...) {
		switch b.note {
		case "run after: the primary stops":
			primary.Kill()
		case "run after: the primary starts":
			primary.Restart()
		}
		b.script = prelude + b.script
		b.run(t, dir, old.Address())
	}
}
