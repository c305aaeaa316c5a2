package alerts

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// longerThanAnyRule exceeds the time for which any rule waits.
const longerThanAnyRule = 80 * time.Minute

type fault struct {
	name    string
	ownDisk bool
	cause   func(*rig)
	alert   string // the labels of the only alert, or "" for none
}

var faults = []fault{
	{
		name: "dead-broker", cause: func(r *rig) { r.Brokers[2].Kill() },
		alert: `alertname="SluiceBrokerDown",severity="critical"`,
	},
	{
		name: "full-disk", ownDisk: true, cause: (*rig).fillDisk,
		alert: `alertname="SluiceDiskFull",severity="critical"`,
	},
	{
		name: "slow-disk", ownDisk: true, cause: func(r *rig) { r.Must(r.disk.Limit(true)) },
		alert: `alertname="SluiceRisk",severity="warning",kind="disk_slow"`,
	},
	{
		name: "lost-majority",
		cause: func(r *rig) {
			r.Brokers[1].Kill()
			r.Brokers[2].Kill()
		},
		alert: `alertname="SluiceNoController",severity="critical"`,
	},
	{
		name: "rejected-broker",
		cause: func(r *rig) {
			r.Brokers[2].Override("sluice.peer.secret.file=" + secretFile(r.T, "a secret that no other broker has"))
			r.Must(r.Brokers[2].Launch())
		},
		alert: `alertname="SluiceBrokerFenced",severity="critical"`,
	},
	{
		name: "lost-bucket", cause: func(r *rig) { r.store.Fail() },
		alert: `alertname="SluiceObjectStorageUnusable",severity="critical"`,
	},
	{
		name: "rolling-restart",
		cause: func(r *rig) {
			for broker := 1; broker <= 3; broker++ {
				r.Stop(broker)
				time.Sleep(20 * time.Second)
				r.Start(broker)
				r.Healthy()
			}
		},
	},
}

// TestRecordedFaults replays each fault with its own interval, and with Prometheus's default of a minute in every phase.
func TestRecordedFaults(t *testing.T) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			if *record {
				recordFault(t, f)
			}

			r := loadRecording(t, f.name)
			for _, name := range metricsOfRules(t) {
				if !slices.Contains(r.metrics, name) {
					t.Fatalf("%s was not recorded; doc.go says how to record again", name)
				}
			}

			runRules(t, scrapeInterval, raisesOnly(f.alert, "every scrape", r.replay(longerThanAnyRule, 0, 1)))
			var phases []ruleTest
			for first := range 4 {
				phases = append(phases, raisesOnly(f.alert, fmt.Sprint("every fourth scrape from ", first), r.replay(longerThanAnyRule, first, 4)))
			}
			runRules(t, 4*scrapeInterval, phases...)
		})
	}
}

// TestEveryProblemAloneRaisesAnAlert makes sure that a rule leaves out a kind only while another alert fires.
func TestEveryProblemAloneRaisesAnAlert(t *testing.T) {
	t.Parallel()
	risksRecords := strings.Fields(`disk_slow disk_filling no_fault_tolerance no_backup quorum_in_one_rack repair_lacks_space
		storage_ephemeral zookeeper_ignored background_job_failing unread_expiring`)

	// Each problem is in a job of its own, so this also shows that one cluster's alert holds back none of another.
	var input []inputSeries
	var want []sample
	for kind, severities := range problemKinds(t) {
		for _, severity := range severities {
			alert := `alertname="SluiceRisk",severity="info"`
			if severity == "error" {
				alert = `alertname="SluiceProblem",severity="critical"`
			} else if slices.Contains(risksRecords, kind) {
				alert = `alertname="SluiceRisk",severity="warning"`
			}

			series := fmt.Sprintf(`sluice_problems{job="%s-%s",instance="a",kind=%[1]q,severity=%[2]q}`, kind, severity)
			input = append(input, inputSeries{Series: series, Values: "1x90"})
			want = append(want, sample{Labels: fmt.Sprintf("{%s,kind=%q}", alert, kind), Value: 1})
		}
	}
	runRules(t, time.Minute, raises(want, "every kind", input))
}

// TestSelectorsNameWhatExists finds a misspelled or renamed alert or kind, which would hold back nothing.
func TestSelectorsNameWhatExists(t *testing.T) {
	rules := read(t, rulesFile())
	known := slices.Collect(maps.Keys(problemKinds(t)))
	for _, alert := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1) {
		known = append(known, strings.TrimPrefix(alert[1], "Sluice"))
	}

	selectors := regexp.MustCompile(`(?:alertname[=~]+"Sluice\(?|kind[=!~]+")([^"]*?)\)?"`).FindAllStringSubmatch(rules, -1)
	if len(selectors) == 0 {
		t.Fatal("found no selector")
	}
	for _, selector := range selectors {
		for pattern := range strings.SplitSeq(selector[1], "|") {
			if !slices.ContainsFunc(known, regexp.MustCompile("^"+pattern+"$").MatchString) {
				t.Errorf("%s in %s is neither an alert nor a kind of problem", pattern, selector[0])
			}
		}
	}
}

func TestWrittenCases(t *testing.T) {
	t.Parallel()
	promtool(t, "check", "rules", rulesFile())
	promtool(t, "test", "rules", "testdata/cases.yaml", "testdata/days.yaml", "testdata/two_faults.yaml")
}

// These types are promtool's format of tests.
type (
	ruleFile struct {
		Rules    []string   `json:"rule_files"`
		Interval string     `json:"evaluation_interval"`
		Tests    []ruleTest `json:"tests"`
	}
	ruleTest struct {
		Name     string        `json:"name"`
		Interval string        `json:"interval"`
		Input    []inputSeries `json:"input_series"`
		Queries  []query       `json:"promql_expr_test"`
	}
	inputSeries struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	query struct {
		Expr string   `json:"expr"`
		At   string   `json:"eval_time"`
		Want []sample `json:"exp_samples"`
	}
	sample struct {
		Labels string `json:"labels"`
		Value  int    `json:"value"`
	}
)

func raisesOnly(alert, name string, input []inputSeries) ruleTest {
	if alert == "" {
		return raises(nil, name, input)
	}
	return raises([]sample{{Labels: "{" + alert + "}", Value: 1}}, name, input)
}

// raises expects that no other alerts have ever fired, and that these still do at the end.
func raises(alerts []sample, name string, input []inputSeries) ruleTest {
	test := ruleTest{Name: name, Input: input}
	for _, firing := range []string{`last_over_time(ALERTS{alertstate="firing"}[1d])`, `ALERTS{alertstate="firing"}`} {
		test.Queries = append(test.Queries, query{
			Expr: "count by (alertname, severity, kind) (" + firing + ")", At: longerThanAnyRule.String(), Want: alerts,
		})
	}
	return test
}

func runRules(t *testing.T, interval time.Duration, tests ...ruleTest) {
	t.Helper()
	for i := range tests {
		tests[i].Interval = interval.String()
	}
	data, err := json.Marshal(ruleFile{Rules: []string{rulesFile()}, Interval: interval.String(), Tests: tests})
	site.Must(t, err)

	name := filepath.Join(t.TempDir(), "tests.yaml")
	site.Must(t, os.WriteFile(name, data, 0o600))
	promtool(t, "test", "rules", name)
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), site.Prometheus(t, "promtool"), args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func rulesFile() string {
	return filepath.Join(cluster.Root(), "cmd/sluice/packaging/chart/monitoring/alerts.yaml")
}

// problemKinds returns the severities of each kind, from the page that is generated from the code.
func problemKinds(t *testing.T) map[string][]string {
	page := read(t, filepath.Join(cluster.Root(), "docs/reference/health.md"))
	kinds := map[string][]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (error|warning|error or warning) \\|").FindAllStringSubmatch(page, -1) {
		kinds[row[1]] = strings.Split(row[2], " or ")
	}
	if len(kinds) < 80 {
		t.Fatalf("found %d kinds of problem", len(kinds))
	}
	return kinds
}

func metricsOfRules(t *testing.T) []string {
	names := regexp.MustCompile(`\b(?:kafka|sluice|process)_\w+`).FindAllString(read(t, rulesFile()), -1)
	slices.Sort(names)
	return slices.Compact(names)
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	site.Must(t, err)
	return string(data)
}
