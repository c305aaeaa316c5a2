package input

import (
	"strings"
	"unicode"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// NewName rejects a name that looks like another, because it has white space or an invisible character at either end.
// The kind is a noun such as "subject".
//
// Call it only for a name that an operation would create. An existing name must stay usable.
func NewName(kind, name string) error {
	visible := strings.TrimFunc(name, isInvisible)
	switch {
	case name != "" && visible == "":
		return ops.Errorf(ops.Invalid, "invalid %s %.300q: the name has only white space", kind, name)
	case visible != name:
		return ops.Errorf(ops.Invalid, "invalid %s %.300q: the name begins or ends with white space; did you mean %.300q?", kind, name, visible)
	}
	return nil
}

// isInvisible includes the format characters, such as a zero-width space, that come with text from a web page.
func isInvisible(c rune) bool { return unicode.IsSpace(c) || unicode.Is(unicode.Cf, c) }
