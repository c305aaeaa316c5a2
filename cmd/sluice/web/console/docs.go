package console

import (
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"

	"github.com/sluicelog/sluice/cmd/sluice/ops/manual"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// manualBytes is the memory that rendering the largest page of the manual, or a search, needs.
const manualBytes = 4 << 20

// prose is a page of the manual as HTML.
type prose struct{ HTML template.HTML }

func (prose) kind() string { return "prose" }

// navigation returns the sections, and the current one's page of the manual. A program that embeds a broker has no
// manual, and its console links to none.
func navigation(current string) (_ []section, help string) {
	if _, err := fs.Stat(manual.Files, "README.md"); err != nil {
		return sections, ""
	}
	if i := slices.IndexFunc(sections, func(s section) bool { return s.URL == current }); i >= 0 {
		help = sections[i].Help
	}
	const book = "M12 6C9 4 6 4 3 5v13c3-1 6-1 9 1 3-2 6-2 9-1V5c-3-1-6-1-9 1v13"
	return append(slices.Clip(sections), section{Text: "Manual", URL: "/docs", Icon: book}), help
}

// manualIndex lists the pages of the manual, or those that match a search.
func manualIndex(r *request) (*page, error) {
	query := strings.TrimSpace(r.get("q"))
	p := &page{Title: "Manual", Toolbar: &toolbar{URL: "/docs", Submit: "Search", Fields: []field{{Name: "q", Label: "Words", Value: query}}}}
	if err := memory.HoldFrom(r.ctx).Grow(manualBytes); err != nil {
		return p, err
	}
	if query != "" {
		t := newTable("", "Page", "Section", "Excerpt")
		t.Empty = empty{"No matches", "Try other words."}
		matches, absent, err := manual.Search(query)
		if len(matches) > 0 && len(absent) > 0 {
			p.add(notice{warn, "These pages match only some of the words.", "No page has: " + strings.Join(absent, ", ")})
		}
		for _, m := range matches {
			t.add(linked(m.Title, "/docs/"+m.Name), long(m.Section), long(m.Excerpt))
		}
		return p.add(t), err
	}
	pages, err := manual.Pages()
	var t *table
	for _, row := range pages {
		if title := strings.TrimSuffix(sentence(strings.ReplaceAll(path.Dir(row.Name), "-", " ")), "."); t == nil || t.Title != title {
			t = newTable(title, "Page", "Contents")
			p.add(t)
		}
		t.add(linked(row.Title, "/docs/"+row.Name), long(row.Summary))
	}
	return p, err
}

// manualPage shows a page of the manual, or sends one of its images.
func manualPage(r *request) (*page, error) {
	name := r.http.PathValue("page")
	if err := memory.HoldFrom(r.ctx).Grow(manualBytes); err != nil {
		return nil, err
	}
	if mediaType := map[string]string{".svg": "image/svg+xml", ".png": "image/png"}[path.Ext(name)]; mediaType != "" {
		if image, err := fs.ReadFile(manual.Files, name); err == nil {
			r.w.Header().Set("Content-Type", mediaType)
			r.response = &response{status: http.StatusOK, body: image}
			return nil, nil
		}
	}
	found, err := manual.Find(name)
	if err != nil {
		return nil, err
	}
	source, err := found.Text(r.console.url("/docs/"))
	if err != nil {
		return nil, err
	}
	title, body, _ := strings.Cut(strings.TrimPrefix(source, "# "), "\n")
	var html strings.Builder
	err = goldmark.New(goldmark.WithParserOptions(parser.WithAutoHeadingID()),
		goldmark.WithExtensions(extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))),
	).Convert([]byte(body), &html)
	// The source is part of the binary, and goldmark omits raw HTML and script URLs.
	return &page{Title: title, Crumbs: []link{to("Manual", "/docs")}, Blocks: []block{prose{template.HTML(html.String())}}}, err
}

var citation = regexp.MustCompile(`sluice docs ([a-z-]+/[a-z-]+)`)

// citing returns a cell with a message and links to the pages that it cites.
func citing(message string) cell {
	c := long(message)
	for _, m := range citation.FindAllStringSubmatch(message, -1) {
		c.Links = append(c.Links, to(" Open the page", "/docs/"+m[1]))
	}
	return c
}
