package manual

import (
	"regexp"
	"strings"
)

// section is a heading and the text up to the next one.
type section struct {
	level         int
	heading, text string
	lower         string // The text in lower case, which only a search sets.
	prose         string // Likewise, without example programs.
}

// sections splits Markdown at its headings. A comment in a code block is no heading.
func sections(text string) (all []section) {
	var start, end int
	var fenced bool
	for line := range strings.Lines(text) {
		fenced = fenced != strings.HasPrefix(strings.TrimSpace(line), "```")
		if rest := strings.TrimLeft(line, "#"); end == 0 || !fenced && rest != line && strings.HasPrefix(rest, " ") {
			all, start = append(all, section{level: len(line) - len(rest), heading: strings.TrimSpace(rest)}), end
		}
		end += len(line)
		all[len(all)-1].text = text[start:end]
	}
	return all
}

var notInAnchor = regexp.MustCompile(`[^\w -]`)

func anchor(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// Section returns the part of a page's text that has this heading or anchor, with its subsections, or else "".
func Section(text, name string) (part string) {
	level := 0
	for _, s := range sections(text) {
		switch {
		case part == "" && anchor(s.heading) == anchor(name):
			part, level = s.text, s.level
		case part != "" && s.level <= level:
			return part
		case part != "":
			part += s.text
		}
	}
	return part
}
