package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestSecuredScrape gives a real Prometheus the job of docs/operate/monitor.md, for the cluster of docs/security/setup.md.
func TestSecuredScrape(t *testing.T) {
	program := site.Prometheus(t, "prometheus")
	t.Setenv("KAFKA_SLUICE_HTTP_METRICS", "authorized") // By default, only other machines must log in.
	dir, setup := clusterGuide(t, "security/setup.md", 6)
	for _, b := range setup[:4] {
		b.run(t, dir, "")
	}

	page, err := os.ReadFile(filepath.Join(root, "docs/operate/monitor.md"))
	site.Must(t, err)
	parts := regexp.MustCompile("(?s)### With a login\n.*?```sh\n(.*?)```.*?```yaml\n(.*?)```").FindStringSubmatch(string(page))
	if parts == nil {
		t.Fatal("the page has no commands and job for a login")
	}
	block{script: "export SLUICE_COMMAND_CONFIG=admin.properties\n" + parts[1]}.run(t, dir, "")

	// Only the ports and the directories differ from the page.
	job := strings.NewReplacer("/etc/prometheus", dir, "/usr/share/sluice", filepath.Join(cluster.Root(), "cmd/sluice/packaging/chart/monitoring")).
		Replace(parts[2])
	for i := 1; i <= 3; i++ {
		settings, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("server-%d.properties", i)))
		site.Must(t, err)
		_, listener, _ := strings.Cut(strings.TrimSpace(string(settings)), "sluice.http.listeners=https://")
		job = strings.Replace(job, fmt.Sprintf("localhost:19%d94", i-1), strings.Fields(listener)[0], 1)
	}
	config := filepath.Join(dir, "prometheus.yml")
	site.Must(t, os.WriteFile(config, []byte("global: {scrape_interval: 2s, evaluation_interval: 2s}\n"+job), 0o600))

	address := cluster.FreeAddress(t)
	prometheus := exec.CommandContext(t.Context(), program, "--config.file", config, "--storage.tsdb.path", t.TempDir(), "--web.listen-address", address)
	prometheus.Stderr = t.Output()
	site.Must(t, prometheus.Start())
	t.Cleanup(func() { _ = prometheus.Wait() }) // The end of the test kills it.

	returns := func(query, want string) {
		t.Helper()
		site.Eventually(t, func() error {
			body, err := site.Get(address, "/api/v1/query?query="+query)
			if err == nil && !strings.Contains(body, want) {
				targets, _ := site.Get(address, "/api/v1/targets")
				err = fmt.Errorf("%s returns %s, want %s; the targets are %s", query, body, want, targets)
			}
			return err
		})
	}
	returns("sum(sluice_build_info)", `,"3"]`)
	returns("kafka_topic_partitions", `"topic":"orders"`)

	stopGuideBroker(t, dir, "3")
	returns("ALERTS", `"alertname":"SluiceBrokerDown"`)
}
