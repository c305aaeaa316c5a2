package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const noBalancer = "sluice.balancer.enable=false"

// emptySite starts a cluster without topics.
func emptySite(t *testing.T, size int, overrides ...string) *rig {
	return &rig{site.Start(t, size, overrides...)}
}

// excerpt returns the first group of a pattern in the pages on running a cluster.
func (s *rig) excerpt(pattern string) string {
	s.T.Helper()
	pages := []string{"operate/maintain.md", "operate/deploy.md", "reference/cluster.md", "operate/troubleshoot.md", "reference/diagnostics.md"}
	for _, page := range pages {
		manual, err := os.ReadFile(filepath.Join(cluster.Root(), "docs", page))
		s.Must(err)
		if match := regexp.MustCompile(pattern).FindSubmatch(manual); match != nil {
			return string(match[1])
		}
	}
	s.T.Fatalf("none of %v contains %s", pages, pattern)
	return ""
}

// documented runs a command that the manual must contain.
func (s *rig) documented(line string) string {
	s.T.Helper()
	return s.Sluice(s.excerpt("sluice (" + regexp.QuoteMeta(line) + ")"))
}

// reports waits until the health report contains all texts, and returns it.
func (s *rig) reports(texts ...string) (report string) {
	s.T.Helper()
	defer func() { s.T.Logf("health:\n%s", report) }()
	s.Poll(fmt.Sprintf("health to report %q", texts), func() bool {
		report, _ = s.run("", "cluster", "health", "-b", s.Servers()) // It fails while degraded.
		for _, text := range texts {
			if !strings.Contains(report, text) {
				return false
			}
		}
		return true
	})
	return report
}

// placeTopic creates a topic with one partition on the listed brokers, and writes 100 records.
func (s *rig) placeTopic(name, brokers string, settings ...string) {
	s.T.Helper()
	s.Sluice(fmt.Sprintf("topic create %s -p 1 -r %d %s", name, strings.Count(brokers, ",")+1, strings.Join(settings, " ")))
	s.Sluice(fmt.Sprintf("partition move %s/0 --to %s --wait", name, brokers))
	s.Produce(name, 0, 100)
	s.Healthy()
}
