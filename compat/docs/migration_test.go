package docs

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

// mirrorBlocks returns the blocks of pages that must have at least that many.
func mirrorBlocks(t *testing.T, least int, pages ...string) (blocks []block) {
	for _, page := range pages {
		text, err := os.ReadFile(filepath.Join(root, "docs", page))
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, parseBlocks(string(text))...)
	}
	if len(blocks) < least {
		t.Fatalf("found %d blocks in %v", len(blocks), pages)
	}
	return blocks
}

func startWithRegistry(t *testing.T) *cluster.Broker {
	return cluster.Start(t, cluster.Options{Overrides: []string{
		"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "sluice.schema.registry.listeners=" + cluster.FreeAddress(t),
	}})
}

// TestMigrationGuide runs the commands of docs/migration.md. The source's _schemas has a record as Confluent's registry writes it.
func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	old, next, dir := startWithRegistry(t), startWithRegistry(t), t.TempDir()
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\nOLD=" + old.Address() + " NEW=" + next.Address() + "\n"
	setup := block{script: `sluice topic create orders -p 1
printf 'first\nsecond\nthird\n' | sluice produce orders
sluice consume orders -g billing -n 2
sluice topic create _schemas -p 1 -c cleanup.policy=compact
echo '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}|` +
		`{"subject":"orders-value","version":1,"id":42,"schema":"\"string\"","deleted":false}' | sluice produce _schemas -K '|'`}
	check := block{expect: []string{"42", "43"}, script: `sluice -b "$NEW" schema list
echo '"long"' > next.avsc
sluice -b "$NEW" schema register next-value next.avsc`}
	for _, b := range slices.Concat([]block{setup}, mirrorBlocks(t, 5, "migration.md"), []block{check}) {
		b.script = prelude + b.script
		b.run(t, dir, old.Address())
	}
}

// TestStandbyGuide runs the commands of docs/standby.md and docs/mirrors.md.
func TestStandbyGuide(t *testing.T) {
	t.Parallel()
	primary, standby, dir := startWithRegistry(t), startWithRegistry(t), t.TempDir()
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\nPRIMARY=" + primary.Address() + " STANDBY=" + standby.Address() + "\n"
	setup := block{script: `sluice topic create orders -p 1
printf 'first\nsecond\nthird\nfourth\n' | sluice produce orders
sluice consume orders -g billing -n 4`}
	for _, b := range append([]block{setup}, mirrorBlocks(t, 4, "standby.md", "mirrors.md")...) {
		switch b.note {
		case "run after: the primary stops":
			primary.Kill()
		case "run after: the primary starts":
			primary.Restart()
		}
		b.script = prelude + b.script
		b.run(t, dir, primary.Address())
	}
}
