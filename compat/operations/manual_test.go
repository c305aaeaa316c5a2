package operations

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/cluster"
)

const noBalancer = "sluice.balancer.enable=false"

// emptySite starts a cluster without topics.
func emptySite(t *testing.T, size int, overrides ...string) *site {
	t.Parallel()
	return &site{t: t, brokers: cluster.StartSeveral(t, size, cluster.Options{ReadyWithin: time.Minute, Overrides: overrides})}
}

// excerpt returns the first group of a pattern in docs/operations.md.
func (s *site) excerpt(pattern string) string {
	s.t.Helper()
	manual, err := os.ReadFile(filepath.Join(cluster.Root(), "docs", "operations.md"))
	s.must(err)
	match := regexp.MustCompile(pattern).FindSubmatch(manual)
	if match == nil {
		s.t.Fatalf("docs/operations.md does not contain %s", pattern)
	}
	return string(match[1])
}

// documented runs a command that the manual must contain.
func (s *site) documented(line string) string {
	s.t.Helper()
	return s.command(s.excerpt("sluice (" + regexp.QuoteMeta(line) + ")"))
}

func (s *site) command(line string) string {
	s.t.Helper()
	return s.client("", strings.Fields(line)...)
}

// reports waits until the health report contains all texts, and returns it.
func (s *site) reports(texts ...string) (report string) {
	s.t.Helper()
	defer func() { s.t.Logf("health:\n%s", report) }()
	s.poll(fmt.Sprintf("health to report %q", texts), func() bool {
		report, _ = s.run("", "cluster", "health", "-b", strings.Join(s.running(), ",")) // It fails while degraded.
		for _, text := range texts {
			if !strings.Contains(report, text) {
				return false
			}
		}
		return true
	})
	return report
}

// responds waits until an HTTP listener returns a status and a body that contains a text.
func (s *site) responds(address, path string, status int, text string) {
	s.t.Helper()
	s.poll(fmt.Sprintf("%s to return %d and %q", path, status, text), func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
		s.must(err)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		body, err := io.ReadAll(resp.Body)
		s.must(resp.Body.Close())
		return err == nil && resp.StatusCode == status && strings.Contains(string(body), text)
	})
}

// placeTopic creates a topic with one partition on the listed brokers, and writes 100 records.
func (s *site) placeTopic(name, brokers string, settings ...string) {
	s.t.Helper()
	s.command(fmt.Sprintf("topic create %s -p 1 -r %d %s", name, strings.Count(brokers, ",")+1, strings.Join(settings, " ")))
	s.command(fmt.Sprintf("partition move %s/0 --to %s --wait", name, brokers))
	s.produce(name, 0, 100)
	s.healthy()
}

func (s *site) files(broker int, pattern string) []string {
	names, err := filepath.Glob(s.path(broker, pattern))
	s.must(err)
	return names
}
