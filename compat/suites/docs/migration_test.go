package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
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

	// The variable stands for a login to a secured target. It would fail every command that does not ignore it.
	site.Must(t, os.WriteFile(filepath.Join(dir, "tls.properties"), []byte("security.protocol=SSL\n"), 0o600))
	prelude := "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\nOLD=" + old.Address() + " NEW=" + next.Address() +
		"\nexport XDG_CONFIG_HOME=$PWD\n"
	const secured = "export SLUICE_COMMAND_CONFIG=tls.properties\n"
	setup := block{script: `sluice topic create orders -p 1 -c unclean.leader.election.enable=true
printf 'first\nsecond\nthird\n' | sluice produce orders
sluice consume orders -g billing -n 2
sluice topic create _schemas -p 1 -c cleanup.policy=compact
echo '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}|` +
		`{"subject":"orders-value","version":1,"id":42,"schema":"\"string\"","deleted":false}' | sluice produce _schemas -K '|'`}
	check := block{expect: []string{"42", "43"}, script: `sluice --context new schema list
echo '"long"' > next.avsc
sluice --context new schema register next-value next.avsc
sluice --context new group offsets billing -o name | sluice --context old group seek billing --to-file -`}

	setup.script = prelude + setup.script
	setup.run(t, dir, old.Address())
	for _, b := range append(mirrorBlocks(t, 6, "backup-and-migration/migrate.md"), check) {
		b.script = prelude + secured + b.script
		b.run(t, dir, old.Address())

		if strings.Contains(b.script, "mirror create") {
			const note = "orders: not copied: unclean.leader.election.enable=true"
			block{script: prelude + "until sluice --context new mirror status move | grep '" + note + "'; do sleep 0.1; done"}.run(t, dir, "")
		}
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
		if strings.Contains(b.script, "produce -J") { // The guide must not write this saved record back.
			block{script: prelude + `sluice -b "$PRIMARY" topic create prices -p 1 -c cleanup.policy=compact
echo '{"topic":"prices","key":"k","value":"outdated"}' > not-mirrored-prices-0.jsonl`}.run(t, dir, "")
		}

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
