package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// maxCellWidth is the number of characters after which a table cell is truncated. The longest topic name fits.
const maxCellWidth = 256

// isControl reports whether r can command a terminal, end a line or reorder text.
func isControl(r rune) bool { return wording.IsControl(r) }

// isControlInText is isControl for multi-line text, in which newlines and tabs are legitimate.
func isControlInText(r rune) bool { return r != '\n' && r != '\t' && isControl(r) }

// isUnprintable also covers invisible characters, which make different names look the same.
func isUnprintable(r rune) bool { return !strconv.IsPrint(r) }

// needsEscape reports whether s is invalid UTF-8 or contains a character of the class.
func needsEscape(s string, class func(rune) bool) bool {
	return !utf8.ValidString(s) || strings.ContainsFunc(s, class)
}

// escape replaces invalid UTF-8 and the characters of the class with Go escape sequences.
func escape(s string, class func(rune) bool) string {
	var b strings.Builder
	for s != "" {
		_, size := utf8.DecodeRuneInString(s)
		char := s[:size]
		if needsEscape(char, class) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
		s = s[size:]
	}
	return b.String()
}

// quoteIf returns s as a Go string literal if needed(s) holds. It also quotes text that imitates such a literal, so
// different inputs always give different results.
func quoteIf(s string, needed func(string) bool) string {
	for inner := s; !needed(inner); {
		unquoted, err := strconv.Unquote(inner)
		if err != nil || strconv.Quote(unquoted) != inner {
			return s
		}
		inner = unquoted
	}
	return strconv.Quote(s)
}

// quoteText prepares a name or value for use in a message.
func quoteText(s string) string {
	return quoteIf(s, func(s string) bool { return needsEscape(s, isUnprintable) })
}

// quoteLine prepares a name for -o name. Scripts read these lines, so it quotes as few names as is safe.
func quoteLine(s string) string {
	return quoteIf(s, func(s string) bool { return needsEscape(s, isControl) })
}

// quoteCell prepares text for a table, where padding would hide leading and trailing spaces. Truncated text ends
// with its size and a hash, which distinguish names that share a prefix.
func quoteCell(s string) string {
	shown := quoteIf(s, func(s string) bool { return needsEscape(s, isUnprintable) || strings.TrimSpace(s) != s })
	if utf8.RuneCountInString(shown) <= maxCellWidth {
		return shown
	}
	sum := sha256.Sum256([]byte(s))
	return fmt.Sprintf("%.*s...(%d bytes, sha256 %x)", maxCellWidth, shown, len(s), sum[:8])
}

// quoteAll applies quote to a copy of texts.
func quoteAll(texts []string, quote func(string) string) []string {
	out := make([]string, len(texts))
	for i, s := range texts {
		out[i] = quote(s)
	}
	return out
}

// quotedArg is a Printf argument whose formatted text passes through quoteText.
type quotedArg struct{ value any }

// Format implements fmt.Formatter.
func (a quotedArg) Format(f fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(f, verb), a.value)
	if verb != 'q' {
		text = quoteText(text)
	}
	fmt.Fprint(f, text)
}

// errorText returns the escaped message of err. It keeps only the newlines that errors.Join put between errors, so
// a broker's error message cannot add a line.
func errorText(err error) string {
	text := err.Error()
	var joined interface {
		error
		Unwrap() []error
	}
	if errors.As(err, &joined) {
		var raw, lines []string
		for _, cause := range joined.Unwrap() {
			raw, lines = append(raw, cause.Error()), append(lines, errorText(cause))
		}
		if before, after, ok := strings.Cut(text, strings.Join(raw, "\n")); ok {
			return escape(before, isUnprintable) + strings.Join(lines, "\n") + escape(after, isUnprintable)
		}
	}
	return escape(text, isUnprintable)
}

// logLineWriter escapes the output of a logger that writes one line per call.
type logLineWriter struct{ w io.Writer }

// Write implements io.Writer.
func (l logLineWriter) Write(line []byte) (int, error) {
	if _, err := fmt.Fprintln(l.w, escape(strings.TrimSuffix(string(line), "\n"), isUnprintable)); err != nil {
		return 0, err
	}
	return len(line), nil
}
