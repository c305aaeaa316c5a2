package manual

import (
	"embed"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Files is the manual of this program. A main package sets it before anything runs.
var Files fs.FS = embed.FS{}

// Changelog is the text of the one page that lies outside Files. A main package sets it too.
var Changelog string

const changelogName, changelogFile = "reference/changelog", "../CHANGELOG.md"

// Page is a row of the index.
type Page struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Summary string `json:"summary"`
}

var (
	indexRow = regexp.MustCompile(`(?m)^\| \[(.+)\]\(([\w./-]+)\) \| (.*) \|$`)
	link     = regexp.MustCompile(`\[([^][]*)\]\(([^)#:\s]+)(#[^)]*)?\)`)
)

// Pages returns all pages in the order of the index.
func Pages() (pages []Page, err error) {
	index, err := fs.ReadFile(Files, "README.md")
	if err != nil {
		return nil, ops.Errorf(ops.NotFound, "this program was built without the manual")
	}
	for _, row := range indexRow.FindAllStringSubmatch(string(index), -1) {
		if name, ok := nameOf(row[2]); ok {
			pages = append(pages, Page{Name: name, Title: row[1], Summary: row[3]})
		}
	}
	return pages, nil
}

// nameOf returns the name of a file, whose path is relative to the index, and whether the manual has it.
func nameOf(file string) (string, bool) {
	if file == changelogFile {
		return changelogName, true
	}
	return strings.TrimSuffix(file, ".md"), !strings.HasPrefix(file, "../")
}

// source returns the page's path, relative to the index, and its Markdown.
func (p Page) source() (file, text string, err error) {
	if p.Name == changelogName {
		return changelogFile, Changelog, nil
	}
	raw, err := fs.ReadFile(Files, p.Name+".md")
	return p.Name + ".md", string(raw), err
}

// Find returns a page by its name, its file's path or the last part of either. If pages share a last part, the first in
// the index wins, which is the task page.
func Find(name string) (Page, error) {
	pages, err := Pages()
	if err != nil {
		return Page{}, err
	}
	want, _, _ := strings.Cut(strings.TrimPrefix(strings.ToLower(name), "docs/"), "#")
	want = strings.TrimSuffix(want, ".md")
	var known []string
	for _, p := range pages {
		if want == p.Name || want == path.Base(p.Name) {
			return p, nil
		}
		known = append(known, p.Name, path.Base(p.Name))
	}
	hint := wording.Suggest(want, known)
	if hint == "" {
		hint = `; "sluice docs" lists the pages, and "sluice docs --search WORDS" searches them`
	}
	return Page{}, ops.Errorf(ops.NotFound, "the manual has no page %q%s", name, hint)
}

// Text returns the page's Markdown, in which a link's target is prefix and a page's name. A link to a file outside the
// manual becomes text.
func (p Page) Text(prefix string) (string, error) {
	file, text, err := p.source()
	return link.ReplaceAllStringFunc(text, func(s string) string {
		m := link.FindStringSubmatch(s)
		target := strings.TrimPrefix(path.Join(path.Dir(file), m[2]), "../docs/")
		name, ok := nameOf(target)
		if !ok {
			return m[1] + " (`" + strings.TrimPrefix(target, "../") + "` in the repository)"
		}
		return "[" + m[1] + "](" + prefix + name + m[3] + ")"
	}), err
}
