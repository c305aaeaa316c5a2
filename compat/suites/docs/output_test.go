package docs

import (
	"regexp"
	"strings"
	"testing"
)

// omission marks what an output block leaves out: any number of lines if it is alone on its line, and otherwise a part of that line.
const omission = "…"

// varying lists the values that differ between runs. A page shows those of one real run, and any other of the same form matches.
var varying = []struct {
	form *regexp.Regexp
	name string
}{
	{regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)`), "<time>"},
	{regexp.MustCompile(`\b(localhost|127\.0\.0\.1):\d+`), "<address>"},
	{regexp.MustCompile(`\b(\d+(\.\d+)?(ms|s|m|h))+\b`), "<duration>"},
	{regexp.MustCompile(`\bprocess \d+`), "<process>"},
}

// normalize replaces the varying values of a line, and the padding of table columns, which depends on them.
func normalize(line string) string {
	for _, v := range varying {
		line = v.form.ReplaceAllString(line, v.name)
	}
	return strings.Join(strings.Fields(line), " ")
}

// shows reports whether the lines of an output block are the whole output, apart from blank lines and marked omissions.
// It ignores the notice of a retry, which only a busy machine causes.
func shows(lines []string, output string) bool {
	var pattern, text strings.Builder
	for _, line := range lines {
		switch line = normalize(line); line {
		case "":
		case omission:
			pattern.WriteString(`(?:.*\n)*`)
		default:
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), omission, ".*") + `\n`)
		}
	}
	for line := range strings.Lines(output) {
		if line = normalize(line); line != "" && !strings.HasSuffix(line, "; retrying") {
			text.WriteString(line + "\n")
		}
	}
	return regexp.MustCompile(`\A` + pattern.String() + `\z`).MatchString(text.String())
}

func TestShows(t *testing.T) {
	const output = "created a.b\n\nID  TIME\nwarning: no leader; retrying\n17  2030-01-01T09:00:00Z 1m2.5s\nprocess 7 at 127.0.0.1:40123"
	for block, want := range map[string]bool{
		"created a.b\nID TIME\n17 2026-12-30T01:02:03Z 9ms\nprocess 81 at localhost:9092": true,
		"…\nID TIME\n…":                             true,
		"created …\n…\n… at localhost:9092\n…":      true,
		"ID TIME\n…":                                false, // the first line
		"created a.b\nID TIME\n… at localhost:9092": false, // a row
		"…\nID TIME":                                false, // the last lines
		"created\n…":                                false, // the end of a line
		"a.b\n…":                                    false, // the start of a line
		"created …\n… at localhost:9092":            false, // a mark within a line covers no other line
		"…\n18 2030-01-01T09:00:00Z 1s\n…":          false, // other numbers do not vary
		"…\n17 yesterday 1s\n…":                     false,
		"…\nID TIME\n…\ncreated a.b\n…":             false,
		"created a.b\nand more\n…":                  false,
		"created ...\n…":                            false,
	} {
		if got := shows(strings.Split(block, "\n"), output); got != want {
			t.Errorf("got %v for:\n%s", got, block)
		}
	}
}
