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

var smallGroups = []string{"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"}

func startWithRegistry(t *testing.T, address string) *cluster.Broker {
	return cluster.Start(t, cluster.Options{Overrides: append([]string{"sluice.schema.registry.listeners=" + address}, smallGroups...)})
}

// TestMigrationGuide runs the commands of docs/backup-and-migration/migrate.md. The source's _schemas has a record as Confluent's registry writes it.
func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	old, next, dir := startWithRegistry(t, cluster.FreeAddress(t)), startWithRegistry(t, cluster.FreeAddress(t)), t.TempDir()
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
	for _, b := range slices.Concat([]block{setup}, mirrorBlocks(t, 5, "backup-and-migration/migrate.md"), []block{check}) {
		b.script = prelude + b.script
		b.run(t, dir, old.Address())
	}
}

// TestStandbyGuide runs the commands of docs/backup-and-migration/standby.md and docs/reference/mirrors.md.
func TestStandbyGuide(t *testing.T) {
	t.Parallel()
	// late is the record that the standby never gets.
	const late = `{"timestamp_ms":1000,"timestamp_type":"create","key":"/w==","key_encoding":"base64","value":"late","headers":[{"key":"h","value":null}]}`
	registry := cluster.FreeAddress(t)
	primaries := cluster.NewSeveral(t, 3, cluster.Options{Overrides: smallGroups})
	for _, b := range primaries {
		b.Override("sluice.schema.registry.listeners=" + cluster.FreeAddress(t))
	}
	cluster.StartAll(t, primaries)
	primary, standby, dir := primaries[0], startWithRegistry(t, registry), t.TempDir()
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\nPRIMARY=" + primary.Address() + " STANDBY=" + standby.Address() +
		" STANDBY_REGISTRY=http://" + registry + "\n"
	setup := block{script: `sluice cluster wait --nodes 3 --timeout 1m
sluice topic create orders -p 1 -r 3 -c retention.ms=-1
printf 'first\nsecond\nthird\nfourth\n' | sluice produce orders
sluice consume orders -g billing -n 4
echo '"long"' > value.avsc
sluice schema register before-value value.avsc
until sluice topic list -i | grep _sluice_schemas; do sleep 0.1; done`}
	for _, b := range append([]block{setup}, mirrorBlocks(t, 4, "backup-and-migration/standby.md", "reference/mirrors.md")...) {
		switch b.note {
		case "run after: the primary stops":
			block{script: prelude + `until sluice -b "$STANDBY" schema list | grep before-value; do sleep 0.1; done`}.run(t, dir, "")
			for _, b := range primaries {
				b.Kill()
			}
		case "run after: the standby is emptied":
			block{script: prelude + `sluice -b "$STANDBY" topic delete orders --yes`}.run(t, dir, "")
		case "run after: the primary starts":
			block{script: prelude + `echo '"int"' > value.avsc; sluice -b "$STANDBY" schema register after-value value.avsc`}.run(t, dir, "")
			cluster.StartAll(t, primaries)
			block{script: prelude + "sluice cluster wait --healthy --timeout 1m; echo '" + late + "' | sluice produce orders -J"}.run(t, dir, primary.Address())
		}
		b.script = prelude + b.script
		b.run(t, dir, primary.Address())
	}
	block{script: prelude + "sluice schema list", expect: []string{"after-value", "before-value"}}.run(t, dir, primary.Address())
	block{script: prelude + "sluice consume orders -o 5 -e -J --raw", expect: []string{late[1:]}}.run(t, dir, primary.Address())
}
