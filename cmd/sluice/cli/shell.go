package cli

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// isShellSpecial reports whether r needs quoting in a shell word.
func isShellSpecial(r rune) bool {
	return isUnprintable(r) || strings.ContainsRune(" !\"#$&'()*;<>?[\\]^`{|}~", r)
}

// shellQuote returns s as one word of a command that the user may copy into bash or zsh.
func shellQuote(s string) string {
	switch {
	case s != "" && s[0] != '=' && !needsEscape(s, isShellSpecial): // zsh expands a leading '='
		return s
	case !needsEscape(s, isUnprintable):
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	// With every special byte in octal, the word is harmless even in a shell that lacks $'...'.
	word := []byte("$'")
	for _, c := range []byte(s) {
		if c >= utf8.RuneSelf || isShellSpecial(rune(c)) {
			word = fmt.Appendf(word, `\%03o`, c)
		} else {
			word = append(word, c)
		}
	}
	return string(word) + "'"
}

// shellArg is shellQuote for a positional argument. It must follow all flags of the command.
func shellArg(s string) string {
	if strings.HasPrefix(s, "-") {
		return "-- " + shellQuote(s)
	}
	return shellQuote(s)
}

// completable reports whether a name is safe to offer as a completion. Cobra's bash script inserts the common prefix
// of several candidates unquoted, and evaluates the command line at the next Tab.
func completable(name string) bool {
	return !slices.ContainsFunc(strings.Split(name, " "), func(word string) bool { return shellArg(word) != word })
}
