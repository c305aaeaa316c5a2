package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// maxWords is the budget of the pages that are written for users.
const maxWords = 60_300

// TestWordBudget counts words as wc -w does. It leaves out the contributors' pages, the four references that list
// every command, setting, metric and health problem, and the generated parts of other pages.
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
		words := len(strings.Fields(generated.ReplaceAllString(string(text), "")))
		t.Logf("%5d %s", words, page)
		total += words
	}
	t.Logf("%5d in total", total)
	if total == 0 || total > maxWords {
		t.Errorf("the manual has %d words, want 1 to %d; remove a sentence for each that you add", total, maxWords)
	}
}
