package operations

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/compat/internal/site"
)

// TestApplyAtStartInCluster starts three brokers that apply the same file at the same time.
func TestApplyAtStartInCluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	site.Must(t, os.WriteFile(file, []byte(`
topics: [{name: orders, partitions: 2, replicas: 3}]
queues: [{name: jobs, replicas: 3, group_config: {share.order: key}}]
views: [{name: orders.eu, source: orders, filter: "key = 'eu'"}]
quotas: [{user: shop, producer_byte_rate: 1MiB}]
`), 0o600))
	s := site.Start(t, 3, "sluice.apply.file="+file, "sluice.create.topics=state:2:3:compact")
	for _, b := range s.Brokers {
		site.AwaitOutput(t, b, "applied the declared resources")
	}
	s.Await(`^\[\]`, "apply --dry-run -o json -f "+file)
	s.Await(`name: state\s+partitions: 2\s+replicas: 3\s+config:\s+cleanup.policy: compact`, "export")
}
