package tidy

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEveryKindOfProblemIsDocumentedAndTested compares the kinds in the code, in docs/reference/health.md, and in the tests that wait
// for a problem and its end.
func TestEveryKindOfProblemIsDocumentedAndTested(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/reference/health.md")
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
		case strings.Contains(text, "health.Problem") || strings.Contains(text, "Symptom{") || s.name == "controller/share/status.go":
			declared = append(declared, find(`Kind(?::|(?:, [\w.]+)* =) +"(\w+)"`, s.text)...)
			fallthrough
		case within(s.folder, "broker/host", "calls/health") && !strings.HasSuffix(s.name, "kind_table.go"):
			product = append(product, s.text...)
		}
	}
	for _, kind := range slices.Concat(declared, tested) {
		if !slices.Contains(documented, kind) && kind != "queues_unknown" { // of group describe
			t.Errorf("cmd/sluice/calls/health/kind_table.go lacks the kind %s, or make generate has not run", kind)
		}
	}
	for _, kind := range documented {
		if !strings.Contains(string(product), `"`+kind+`"`) && !strings.HasPrefix(kind, "broker_") { // built from a broker's state
			t.Errorf("docs/reference/health.md has the kind %s, which nothing reports", kind)
		}
		if !slices.Contains(tested, kind) {
			t.Errorf("kind %s needs a test that calls site.Site.Problem and follows the remedy", kind)
		}
	}
}
