package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

// TestTaskPages runs the commands of each page on a broker of its own. compat/clients/examples runs the client pages.
func TestTaskPages(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"start/cli.md", "develop/topics.md", "operate/monitor.md", "develop/views.md", "develop/groups.md", "develop/lookup.md", "develop/queues.md"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(filepath.Join(root, "docs", page))
			blocks := parseBlocks(string(text))
			if len(blocks) == 0 {
				t.Fatalf("found no blocks: %v", err)
			}
			broker := cluster.Start(t, cluster.Options{Overrides: []string{
				"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1",
				"share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
			}})
			dir := t.TempDir()
			for _, b := range blocks {
				if !strings.HasPrefix(b.note, "not run:") {
					b.script = "sluice() { '" + cluster.Binary(t) + "' \"$@\"; }\n" + b.script
					b.run(t, dir, broker.Address())
				}
			}
		})
	}
}
