package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	metricName = regexp.MustCompile(`\b(?:kafka|sluice|process|go)_\w+`)
	labelUse   = regexp.MustCompile(`by \(([^)]*)\)|(\w+)=~?"`)
)

// queries returns the PromQL of the rendered alerts and dashboard.
func queries(t *testing.T) []string {
	m := render(t, withMonitoring)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	check(t, json.Unmarshal([]byte(m["ConfigMap/sluice-dashboard"].Data["sluice.json"]), &dashboard))
	var all []string
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			all = append(all, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
	if len(all) == 0 {
		t.Fatal("the dashboard has no queries")
	}
	for _, rule := range m["PrometheusRule/sluice"].Spec.Groups[0].Rules {
		all = append(all, rule.Expr)
	}
	return all
}

// TestQueries checks syntax with promtool, and metrics and labels with the reference that is generated from the code.
func TestQueries(t *testing.T) {
	t.Parallel()
	labels := make(map[string][]string)
	suffixes := map[string][]string{"gauge": {""}, "counter": {""}, "summary": {"_sum", "_count"}, "histogram": {"_sum", "_count", "_bucket"}}
	reference := read(t, filepath.Join(checkout.root, "docs/reference/metrics.md"))
	for _, row := range regexp.MustCompile("`(\\w+)` \\| (\\w+) \\| ([^|]*) \\|").FindAllStringSubmatch(reference, -1) {
		for _, suffix := range suffixes[row[2]] {
			labels[row[1]+suffix] = strings.Split(row[3], ", ")
		}
	}
	rules := "groups:\n- name: queries\n  rules:\n"
	for i, query := range queries(t) {
		rules += fmt.Sprintf("  - {record: query%d, expr: %q}\n", i, query)
		known := []string{"job", "instance", "namespace", "le"} // The scrape adds the first three.
		if strings.Contains(query, "ALERTS{") {                 // Prometheus adds this series, with the labels of each alert.
			known = append(known, "alertname", "alertstate", "kind")
		}
		for _, name := range metricName.FindAllString(query, -1) {
			if labels[name] == nil && !strings.HasPrefix(name, "process_") {
				t.Errorf("unknown metric %s in %s", name, query)
			}
			known = append(known, labels[name]...)
		}
		for _, use := range labelUse.FindAllStringSubmatch(query, -1) {
			for label := range strings.SplitSeq(use[1]+use[2], ", ") {
				if !slices.Contains(known, label) {
					t.Errorf("unknown label %s in %s", label, query)
				}
			}
		}
	}
	name := filepath.Join(t.TempDir(), "rules.yaml")
	write(t, name, rules)
	tool(t, "promtool", "check", "rules", name, checkout.asset("chart/monitoring/alerts.yaml"))
}

// checkScrape checks that a TLS cluster exports the metrics in the alerts and the dashboard. It runs no queue, mirror, quota or object storage,
// and has no problem.
func checkScrape(t *testing.T, n *network, pods []*pod) {
	pods[0].run("sluice", "consume", "orders", "-g", "readers", "-n", "1", "--timeout=1m")
	text := read(t, checkout.asset("chart/monitoring/alerts.yaml")) + read(t, checkout.asset("chart/monitoring/dashboard.json"))
	missing := slices.DeleteFunc(metricName.FindAllString(text, -1), regexp.MustCompile(`^sluice_((share|redrive|mirror|quota|remote)_|problems$)`).MatchString)
	eventually(t, func() error {
		for _, p := range pods {
			scrape := n.get(p.host, p.port("monitoring"), "/metrics")
			missing = slices.DeleteFunc(missing, func(name string) bool {
				return strings.Contains(scrape, "\n"+name+"{") || strings.Contains(scrape, "\n"+name+" ")
			})
		}
		if len(missing) > 0 {
			return fmt.Errorf("no broker exports %v", missing)
		}
		return nil
	})
}
