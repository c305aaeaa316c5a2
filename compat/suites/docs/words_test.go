package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The limits of one page that is written for users, of all those pages, and of all pages for contributors.
const (
	maxGuideWords        = 2_000
	maxReferenceWords    = 2_500
	maxTotalWords        = 70_000
	maxContributingWords = 35_000
)

// TestWordBudget counts each page's words as wc -w does. Of the users' pages, it leaves out the four references that
// list every command, setting, metric and health problem, and the generated parts of other pages.
func TestWordBudget(t *testing.T) {
	exempt := regexp.MustCompile(`^reference/(commands|settings|metrics|health)\.md$`)
	generated := regexp.MustCompile(`(?s)<!-- begin .*?<!-- end .*?-->`)

	total, contributing := 0, 0
	for _, d := range documents(t) {
		page, ok := strings.CutPrefix(d, filepath.Join(root, "docs")+"/")
		if !ok || exempt.MatchString(page) {
			continue
		}

		text, err := os.ReadFile(d)
		if err != nil {
			t.Fatal(err)
		}

		if strings.HasPrefix(page, "contributing/") {
			contributing += len(strings.Fields(string(text)))
			continue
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

	t.Logf("%5d in all, and %d for contributors", total, contributing)
	if total == 0 || total >= maxTotalWords {
		t.Errorf("the users' pages have %d words, want fewer than %d; keep each limit and its effect, and state it only once",
			total, maxTotalWords)
	}
	if contributing == 0 || contributing > maxContributingWords {
		t.Errorf("docs/contributing has %d words, want at most %d; keep reasons and methods, and delete what restates the code",
			contributing, maxContributingWords)
	}
}
