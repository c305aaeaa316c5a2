package operations

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestApplyAtStartInClusterOnBinary starts three brokers that apply the same file at the same time.
func TestApplyAtStartInClusterOnBinary(t *testing.T) {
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

// TestRestartWithUnappliedResources restarts a broker whose file would skip waiting jobs and names a changed queue.
func TestRestartWithUnappliedResources(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "cluster.yaml")
		site.Must(t, os.WriteFile(file, []byte("queues: [{name: jobs, replicas: 3}, {name: mail, replicas: 3}, "+
			"{name: safe, replicas: 3, config: {"+protection+": true}}]"), 0o600))
		s := &rig{site.Start(t, 3, "sluice.apply.file="+file, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")}
		for _, b := range s.Brokers {
			site.AwaitOutput(t, b, "applied the declared resources")
		}
		s.Sluice("produce jobs", site.Numbers(0, 10)...)
		s.Sluice("produce safe", "job")
		s.Sluice("topic create dlq.all -c errors.deadletterqueue.group.enable=true")
		s.Sluice("config set group mail errors.deadletterqueue.topic.name=dlq.all")
		s.Must(os.WriteFile(file, []byte("topics: [{name: later}]\nqueues: [{name: jobs, group_config: {share.filter: key = 'a'}}, {name: mail}, "+
			"{name: safe, group_config: {share.filter: key = 'a'}}]"), 0o600))
		s.Stop(1)
		s.Start(1)
		s.reports("not applied: jobs: ", "group jobs then skips", "not applied: mail: ")
		s.reports("not applied: safe: ", "group safe then skips") // It awaits a confirmation too, and not an empty queue.
		s.Responds(s.Brokers[0].HTTP(), "/readyz?verbose", http.StatusOK, "group jobs then skips")
		s.Await(`later`, "topic list")
		s.countsRecords("jobs", 10)

		req, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, "http://"+s.Brokers[0].HTTP()+"/api/v1/groups/jobs/config?dry_run=true",
			strings.NewReader(`{"share.filter": "key = 'a'"}`))
		s.Must(err)
		resp, err := process.HTTPClient(nil).Do(req)
		s.Must(err)
		defer resp.Body.Close()
		if !strings.Contains(resp.Header.Get("Sluice-Deletes"), "group jobs then skips") {
			t.Errorf("the HTTP API responds with %s and the headers %v", resp.Status, resp.Header)
		}
		defer s.Problem("not_applied")()
		s.Must(os.WriteFile(file, []byte("topics: [{name: later}]"), 0o600))
	})
}
