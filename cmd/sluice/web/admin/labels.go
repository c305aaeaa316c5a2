package admin

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/sluicelog/sluice/controller/group"
)

// escapeLabel returns a valid Prometheus label value. Valid UTF-8 is unchanged. In any other string each invalid
// byte becomes \xNN and each backslash is doubled, so two invalid strings never get the same value.
func escapeLabel(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	var out strings.Builder
	for name != "" {
		r, size := utf8.DecodeRuneInString(name)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, `\x%02x`, name[0])
		case r == '\\':
			out.WriteString(`\\`)
		default:
			out.WriteRune(r)
		}
		name = name[size:]
	}
	return out.String()
}

// groupLabels returns a distinct label value for each group. If an escaped id equals the id of another group, that
// group keeps its label and the escaped id gets the suffix \?, which is not an escape sequence of escapeLabel.
func groupLabels(groups []group.GroupStats) []string {
	taken := make(map[string]bool)
	for i := range groups {
		if id := groups[i].Group; strings.Contains(id, `\x`) {
			taken[id] = true
		}
	}
	labels := make([]string, len(groups))
	for i := range groups {
		labels[i] = escapeLabel(groups[i].Group)
		for labels[i] != groups[i].Group && taken[labels[i]] {
			labels[i] += `\?`
		}
	}
	return labels
}
