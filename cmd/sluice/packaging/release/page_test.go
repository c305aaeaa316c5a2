//go:build linux

package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// page is a page of the manual, from which a test takes its commands.
type page struct {
	t    testing.TB
	name string
	text string
}

func readPage(t testing.TB, name string) page {
	text := read(t, filepath.Join(checkout.root, "docs", name))
	return page{t: t, name: name, text: strings.ReplaceAll(text, "_linux_amd64", "_linux_"+hostPlatform.arch)}
}

var (
	fencedBlock = regexp.MustCompile("(?s)```\\w+\n(.*?)```")
	codeSpan    = regexp.MustCompile("`([^`\n]+)`")
)

// block returns the only code block that contains a text.
func (p page) block(text string) string {
	p.t.Helper()
	return p.only(fencedBlock, text)
}

// line returns the line that contains a text, from the only code block that has one.
func (p page) line(text string) string {
	p.t.Helper()
	lines := strings.Split(p.block(text), "\n")
	return lines[slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) })]
}

// span returns the only inline code that contains a text.
func (p page) span(text string) string {
	p.t.Helper()
	return p.only(codeSpan, text)
}

func (p page) only(pattern *regexp.Regexp, text string) string {
	p.t.Helper()
	var found []string
	for _, match := range pattern.FindAllStringSubmatch(p.text, -1) {
		if strings.Contains(match[1], text) && !slices.Contains(found, match[1]) {
			found = append(found, match[1])
		}
	}

	if len(found) != 1 {
		p.t.Fatalf("expected one piece of code with %q in %s, got %q", text, p.name, found)
	}
	return found[0]
}

// replace applies a change that the manual describes in words. Each old text must occur.
func replace(t testing.TB, code string, oldNew ...string) string {
	t.Helper()
	for pair := range slices.Chunk(oldNew, 2) {
		if !strings.Contains(code, pair[0]) {
			t.Fatalf("%q is missing from:\n%s", pair[0], code)
		}
	}
	return strings.NewReplacer(oldNew...).Replace(code)
}
