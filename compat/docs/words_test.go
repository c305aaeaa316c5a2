package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The limits of one page that is written for users, and of all those pages.
const (
	maxGuideWords     = 2_000
	maxReferenceWords = 2_500
	maxTotalWords     = 70_000
)

// TestWordBudget counts each page's words as wc -w does. It leaves out the contributors' pages, the four references that
// list every command, setting, metric and health problem, and the generated parts of other pages.
func TestWordBudget(t *testing.T) {
	exempt := regexp.MustCompile(`^(contributing/|reference/(commands|settings|metrics|health)\.md$)`)
	generated := regexp.MustCompile(`(?s)<!-- begin .*?<!-- end .*?-->`)

	total := 0
	for _, d := range documents(t) {
		page, ok := strings.CutPrefix(d, filepath.Join(root, "docs")+"/")
		if !ok || exempt.MatchString(page) {
			continue
		}

		text, err := os.ReadFile(d)
		if err != nil {
			t.Fatal(err)
		}

		limit := maxGuideWords
		if strings.HasPrefix(page, "reference/") {
			limit = maxReferenceWords
		}

		words := len(strings.Fields(generated.ReplaceAllString(string(text), "")))
		t.Logf("%5d %s", words, page)
		if words > limit {
			t.Errorf("%s has %d words, want at most %d; remove a subject or move it to the page of its task", page, words, limit)
		}
		total += words
	}

	t.Logf("%5d in all", total)
	if total == 0 || total >= maxTotalWords {
		t.Errorf("the pages have %d words, want fewer than %d; keep each limit and its effect, and move its rule to docs/contributing",
			total, maxTotalWords)
	}
}
