package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// runTeamsGuide continues the cluster of docs/security/setup.md, and checks what its teams can do.
func runTeamsGuide(t *testing.T, dir string) {
	const page = "docs/security/teams.md"
	text, err := os.ReadFile(filepath.Join(root, page))
	site.Must(t, err)

	blocks := parseBlocks(string(text))
	if len(blocks) != 3 {
		t.Fatalf("found %d blocks", len(blocks))
	}
	blocks[2].expect = []string{"billing.", "shop.", "/100", "undeclared", "shop.clicks", "no changes"}
	for _, b := range blocks {
		b.page = page
		b.run(t, dir, "")
	}

	// Connect and MirrorMaker create their internal topics like this.
	const internal = " -r 3 -c cleanup.policy=compact -c retention.ms=-1"
	for _, c := range []check{
		{command: "sluice topic create shop.connect-offsets -p 25" + internal, wanted: []string{"created"}},
		{command: "sluice topic create shop.big -p 60", wanted: []string{"max_partitions=100", "POLICY_VIOLATION"}},
		{command: "sluice topic create shop.fragile -r 1", wanted: []string{"min_replicas=3"}},
		{command: "sluice topic alter shop.orders -c sluice.durability=relaxed", wanted: []string{"allows only strict"}},
		{command: "sluice limit list -o name", wanted: []string{"dlq.shop. shop. shop.jobs shop.streams"}, unwanted: "billing"},
		{command: "sluice queue create shop.jobs2 && sluice queue delete shop.jobs2 --yes && echo both", wanted: []string{"both"}},
		{command: "sluice topic alter shop.orders -c sluice.cleanup.suspended=true", wanted: []string{"(endless)"}},
		{command: "sluice limit delete shop. --yes", wanted: []string{"CLUSTER_AUTHORIZATION_FAILED"}},
		{command: "sluice quota delete user=shop --yes", wanted: []string{"CLUSTER_AUTHORIZATION_FAILED"}},
		{command: "sluice consume billing.orders -n 1", wanted: []string{"TOPIC_AUTHORIZATION_FAILED"}},
		{command: "sluice topic create billing.squatter", wanted: []string{"TOPIC_AUTHORIZATION_FAILED"}},
		{command: "sluice topic alter billing.orders -c retention.ms=1d", wanted: []string{"TOPIC_AUTHORIZATION_FAILED"}},
	} {
		site.Must(t, c.run(t, dir, "export SLUICE_COMMAND_CONFIG=shop.properties"))
	}

	metrics := strings.Join([]string{"sluice_prefix_disk_bytes", "sluice_prefix_bytes_in_total"}, `\|`)
	scrape := `curl -s --cacert ca.crt -u "admin:$(cat admin.password)" $(sed -n 's/^sluice.http.listeners=//p' server-1.properties)/metrics`
	wanted := []string{`sluice_prefix_disk_bytes{prefix="shop."}`, `sluice_prefix_bytes_in_total{prefix="billing."}`}
	site.Must(t, check{command: scrape + " | grep '" + metrics + "'", wanted: wanted}.run(t, dir, ""))
}
