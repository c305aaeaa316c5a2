package tidy

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// kindsWithoutScenario have no test that follows their remedy, for the reason given. The list may only shrink.
var kindsWithoutScenario = map[string]string{
	"broker_missing":     "Sluice lists every broker that has replicas",
	"catching_up":        "it ends within moments",
	"leader_unknown":     "it ends within moments",
	"no_quorum":          "it ends when the leader steps down",
	"voters_pending":     "it ends within moments",
	"remote_upload_lag":  "it takes over a minute to appear",
	"remote_backup_late": "it takes over a minute to appear",
	"remote_stale":       "it needs a long outage of the store",
	"problems_unknown":   "the remedy is to repeat the command",
}

// TestEveryKindOfProblemIsDocumentedAndTested compares the kinds in the code, in docs/health.md, and in the tests that wait
// for a problem and its end.
func TestEveryKindOfProblemIsDocumentedAndTested(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/health.md")
	if err != nil {
		t.Fatal(err)
	}
	find := func(pattern string, text []byte) (kinds []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			kinds = append(kinds, string(m[1]))
		}
		return kinds
	}
	documented := find("(?m)^\\| `(\\w+)` \\| (?:error|warning)[a-z ]*\\|", page)
	var product []byte
	var declared, tested []string
	for _, s := range sources(t) {
		switch text := string(s.text); {
		case s.test:
			tested = append(tested, find(`\.Problem\("(\w+)"\)`, s.text)...)
			tested = append(tested, find(`health\(1, "(authorizer_\w+)"\)`, s.text)...) // these need a login
		case strings.Contains(text, "host.Problem") || strings.Contains(text, "Symptom{") || s.name == "controller/share/status.go":
			declared = append(declared, find(`Kind(?::|(?:, [\w.]+)* =) +"(\w+)"`, s.text)...)
			fallthrough
		case s.folder == "cmd/sluice/internal/host":
			product = append(product, s.text...)
		}
	}
	for _, kind := range slices.Concat(declared, tested) {
		if !slices.Contains(documented, kind) && kind != "queues_unknown" { // of group describe
			t.Errorf("docs/health.md lacks the kind %s", kind)
		}
	}
	for _, kind := range documented {
		if !strings.Contains(string(product), `"`+kind+`"`) && !strings.HasPrefix(kind, "broker_") { // built from a broker's state
			t.Errorf("docs/health.md has the kind %s, which nothing reports", kind)
		}
		if _, exempt := kindsWithoutScenario[kind]; exempt == slices.Contains(tested, kind) {
			t.Errorf("kind %s needs a test that calls site.Site.Problem and follows the remedy, and then no exemption", kind)
		}
	}
}
