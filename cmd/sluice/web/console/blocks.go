package console

import (
	"fmt"
	"strconv"
	"strings"
)

// page is the content of a response.
type page struct {
	Title, Subtitle string
	Badges          []badge
	Crumbs, Tabs    []link
	Actions         []link
	Toolbar         *toolbar
	Blocks          []block
	Live            bool // the browser refreshes Blocks periodically
	Narrow          bool
}

func (p *page) add(blocks ...block) *page {
	p.Blocks = append(p.Blocks, blocks...)
	return p
}

// block is a part of a page. Its kind selects the template.
type block interface{ kind() string }

func (notice) kind() string      { return "notice" }
func (stats) kind() string       { return "stats" }
func (empty) kind() string       { return "empty" }
func (buttons) kind() string     { return "buttons" }
func (columns) kind() string     { return "columns" }
func (*table) kind() string      { return "table" }
func (*chart) kind() string      { return "chart" }
func (*form) kind() string       { return "form" }
func (*recordList) kind() string { return "records" }

// tone is the CSS class of a status colour.
type tone string

const (
	neutral tone = "neutral"
	info    tone = "info"
	good    tone = "good"
	warn    tone = "warn"
	bad     tone = "bad"
)

func (t tone) when(condition bool) tone {
	if condition {
		return t
	}
	return ""
}

// style is the CSS class of a button or link.
type style string

const (
	primary style = "primary"
	danger  style = "danger"
)

type link struct {
	Text, URL string
	Style     style
	Current   bool
}

func to(text, url string) link { return link{Text: text, URL: url} }

func (l link) as(s style) link {
	l.Style = s
	return l
}

type badge struct {
	Text string
	Tone tone
}

type notice struct {
	Tone        tone
	Title, Text string
}

type stat struct {
	Label, Value, Note string
	Tone               tone
}

type (
	stats   []stat
	buttons []link
	columns []block
	empty   struct{ Title, Text string }
)

type table struct {
	Title, Footer  string
	Heads          []string
	Rows           [][]cell
	Empty          empty
	Actions, Pages []link
}

func newTable(title string, heads ...string) *table { return &table{Title: title, Heads: heads} }

func (t *table) add(cells ...cell) {
	for i := range cells {
		cells[i].Label = t.Heads[i]
	}
	t.Rows = append(t.Rows, cells)
}

func (t *table) unlessEmpty() []block {
	if len(t.Rows) == 0 {
		return nil
	}
	return []block{t}
}

type cell struct {
	Text, URL, Note, Class string
	Label                  string // replaces the table head on a phone
	Doc                    markdown
	Badges                 []badge
	Links                  []link
	Bar                    *bar
	Spark                  *curve
	Box                    *box
}

// markdown is a text of the manual, never of a user.
type markdown string

// textSpan is a part of a markdown text.
type textSpan struct {
	Text string
	Code bool
}

// Spans splits the text at its backticks.
func (m markdown) Spans() (all []textSpan) {
	for i, text := range strings.Split(string(m), "`") {
		all = append(all, textSpan{Text: text, Code: i%2 == 1})
	}
	return all
}

// box is a check box that is sent with a dialog's confirmation.
type box struct {
	Name, Value, Label string
	Checked            bool
}

type bar struct{ Part, Whole int64 }

// text keeps a cell on one line, unless it would push other columns out of view.
func text(s string) cell {
	const widest = 48
	if len(s) > widest {
		return long(s)
	}
	return cell{Text: s}
}

func long(s string) cell           { return cell{Text: s, Class: "wrap"} }
func code(s string) cell           { return cell{Text: s, Class: "wrap mono"} }
func number(s string) cell         { return cell{Text: s, Class: "number"} }
func linked(s, url string) cell    { return cell{Text: s, URL: url, Class: "wrap"} }
func badged(badges ...badge) cell  { return cell{Badges: badges} }
func actionCell(links []link) cell { return cell{Links: links, Class: "number"} }
func gauge(s string, n, of int64) cell {
	return cell{Text: s, Class: "number", Bar: &bar{n, max(of, 1)}}
}

func (c cell) noting(note string) cell {
	c.Note = note
	return c
}

// linkedIf drops the cell's link unless its target is available.
func (c cell) linkedIf(available bool) cell {
	if !available {
		c.URL = ""
	}
	return c
}

const pageSize = 50

// firstPage is paginate for a preview, which has no URL for its other pages.
func firstPage[T any](t *table, items []T) []T {
	if len(items) > pageSize {
		t.Footer = "The first " + count(pageSize) + " of " + count(len(items))
	}
	return items[:min(len(items), pageSize)]
}

// paginate returns the items of the requested page, and adds links to the neighbouring pages to the table.
func paginate[T any](r *request, t *table, items []T) []T {
	if len(items) <= pageSize {
		return items
	}
	param := strings.ToLower(strings.ReplaceAll(t.Title, " ", "")) + "page" // A page can have several tables.
	n, _ := strconv.Atoi(r.get(param))                                      // An invalid number selects the first page.
	n = min(max(n, 1), (len(items)+pageSize-1)/pageSize)
	from, end := (n-1)*pageSize, min(n*pageSize, len(items))
	t.Footer = fmt.Sprintf("%s–%s of %s", count(from+1), count(end), count(len(items)))
	if from > 0 {
		t.Pages = append(t.Pages, to("Previous", r.with(param, strconv.Itoa(n-1))))
	}
	if end < len(items) {
		t.Pages = append(t.Pages, to("Next", r.with(param, strconv.Itoa(n+1))))
	}
	return items[from:end]
}
