package docs

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link = regexp.MustCompile(`\]\(([^)#:]+)(?:#[^)]*)?\)`)
	// named is a file of the repository that a text names as code.
	named = regexp.MustCompile("`((?:kafkaproto|log|replica|controller|txn|cmd|compat|docs)/[a-zA-Z0-9_./-]+)`")
	// testName is a test that a text names as code.
	testName = regexp.MustCompile("`(Test[A-Za-z0-9]+)`")
)

// documents returns the paths of the Markdown files at the root and in the manual.
func documents(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(found) == 0 {
			t.Fatalf("found no %s: %v", pattern, err)
		}
		all = append(all, found...)
	}
	return all
}

// TestLinksFromIndex checks that the index, which is also the site's navigation, has one row for every page.
func TestLinksFromIndex(t *testing.T) {
	index, err := os.ReadFile(filepath.Join(root, "docs", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range documents(t) {
		page, ok := strings.CutPrefix(d, filepath.Join(root, "docs")+"/")
		if n := strings.Count(string(index), "]("+page+") |"); ok && page != "README.md" && n != 1 {
			t.Errorf("docs/README.md has %d rows for %s", n, page)
		}
	}
}

// TestLinks looks for what the documents point at: files, folders and tests.
func TestLinks(t *testing.T) {
	tests := allTests(t)
	for _, d := range documents(t) {
		raw, err := os.ReadFile(d)
		if err != nil {
			t.Fatal(err)
		}
		text := string(raw)
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(filepath.Dir(d), m[1])); err != nil {
				t.Errorf("%s: link to %s leads nowhere", d, m[1])
			}
		}
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "NN_") {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
				t.Errorf("%s: %s is not there", d, m[1])
			}
		}
		for _, m := range testName.FindAllStringSubmatch(text, -1) {
			if !tests[m[1]] {
				t.Errorf("%s: there is no %s", d, m[1])
			}
		}
	}
}

// allTests is the names of all tests of the repository.
func allTests(t *testing.T) map[string]bool {
	t.Helper()
	declared := regexp.MustCompile(`(?m)^func (Test[A-Za-z0-9]+)\(`)
	out := map[string]bool{}
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && strings.HasPrefix(d.Name(), ".") && p != root {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(p, "_test.go") {
			return err
		}
		text, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		for _, m := range declared.FindAllStringSubmatch(string(text), -1) {
			out[m[1]] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestLinksToHeadings checks the fragment of each link between documents.
func TestLinksToHeadings(t *testing.T) {
	fragment := regexp.MustCompile(`\]\(([^)#:]*\.md)?#([^)]+)\)`)
	heading := regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation := regexp.MustCompile(`[^\w -]`)
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, page := range documents(t) {
		for _, m := range fragment.FindAllStringSubmatch(read(page), -1) {
			target := filepath.Join(filepath.Dir(page), cmp.Or(m[1], filepath.Base(page)))
			matches := func(h []string) bool {
				return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == m[2]
			}
			if !slices.ContainsFunc(heading.FindAllStringSubmatch(read(target), -1), matches) {
				t.Errorf("%s: %s has no heading #%s", page, target, m[2])
			}
		}
	}
}
