package console

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// absent stands for a value that is unknown or does not apply.
const absent = "–"

type integer interface {
	~int | ~int16 | ~int32 | ~int64
}

func digits[T integer](n T) string { return strconv.FormatInt(int64(n), 10) }

// count formats a number with thousands separators.
func count[T integer](n T) string {
	s := digits(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func plural[T integer](n T, singular string) string { return count(n) + " " + noun(n, singular) }

// upTo formats a difference of offsets, some of which may be transaction markers or removed records.
func upTo(n int64) string {
	if n == 0 {
		return "0"
	}
	return "up to " + count(n)
}

func upToPlural(n int64, singular string) string { return upTo(n) + " " + noun(n, singular) }

func noun[T integer](n T, singular string) string {
	if n != 1 {
		return singular + "s"
	}
	return singular
}

func idList(ids []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", ")
}

func optional[T any](v *T, format func(T) string) string {
	if v == nil {
		return absent
	}
	return format(*v)
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func scaled(v float64, units ...string) string {
	for v >= 999.5 && len(units) > 1 {
		v, units = v/1000, units[1:]
	}
	if v >= 100 {
		return fmt.Sprintf("%.0f%s", v, units[0])
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0") + units[0]
}

func size(n int64) string         { return strings.Replace(wording.Bytes(n), ".0 ", " ", 1) }
func compact(v float64) string    { return scaled(v, "", "k", "M", "G") }
func byteRate(v float64) string   { return size(int64(v)) + "/s" }
func recordRate(v float64) string { return compact(v) + "/s" }

var shortUnits = strings.NewReplacer(" min", "m", " ", "")

// duration rounds down to two units, and writes them as messages and forms do: "2m54s".
func duration(ms int64) string { return shortUnits.Replace(wording.Millis(ms)) }

func timestamp(ms int64) string {
	if ms < 0 {
		return absent
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000")
}

// sentence formats a Go error message for a page.
func sentence(s string) string {
	if s == "" {
		return ""
	}
	first, n := utf8.DecodeRuneInString(s)
	if s = string(unicode.ToUpper(first)) + s[n:]; strings.HasSuffix(s, "?") {
		return s
	}
	return strings.TrimSuffix(s, ".") + "."
}

// shorten truncates s to at most limit bytes and an ellipsis.
func shorten(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit] + "…"
}

// visible escapes invalid UTF-8 and the characters that a browser would hide or that reorder the text around them.
func visible(s string) string {
	hidden := func(r rune) bool {
		return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t' || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r)
	}
	if utf8.ValidString(s) && !strings.ContainsFunc(s, hidden) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case hidden(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
		s = s[n:]
	}
	return b.String()
}

// address returns a path with query parameters, given as name and value. It omits empty values.
func address(path string, pairs ...string) string { return withQuery(path, url.Values{}, pairs) }

func withQuery(path string, query url.Values, pairs []string) string {
	for i := 0; i < len(pairs); i += 2 {
		if query.Del(pairs[i]); pairs[i+1] != "" {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	return strings.TrimSuffix(path+"?"+query.Encode(), "?")
}

func topicURL(name string) string { return "/topics/" + url.PathEscape(name) }
