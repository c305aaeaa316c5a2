package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

type jsonKind uint8

const (
	jsonNull jsonKind = iota
	jsonBoolean
	jsonNumber
	jsonString
	jsonArray
	jsonObject
)

func (k jsonKind) String() string {
	return [...]string{"null", "a boolean", "a number", "a string", "an array", "an object"}[k]
}

// document is a JSON value that keeps the order of members and the digits of numbers.
type document struct {
	kind    jsonKind
	text    string // the content of a string, or the literal of another scalar
	items   []*document
	members []member
}

type member struct {
	name  string
	value *document
}

const (
	maxNumberBytes = 1000
	maxExponent    = 1000
	// maxJSONValues limits the memory of a parsed document.
	maxJSONValues = 500_000
)

// checkJSON checks the syntax of text, and the limits that bound the cost of parsing it and computing with its numbers.
func checkJSON(text []byte, maxDepth int) error {
	if !utf8.Valid(text) {
		return errors.New("invalid JSON: the text is not UTF-8")
	}
	if !json.Valid(text) {
		err := json.Unmarshal(text, new(json.RawMessage))
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
		}
		return fmt.Errorf("invalid JSON: %w", err)
	}
	depth, values := 0, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			i += stringBytes(text[i:]) - 1
		case c == '[' || c == '{':
			values++
			if depth++; depth > maxDepth {
				return fmt.Errorf("the JSON text has more than %d levels of nesting", maxDepth)
			}
		case c == ']' || c == '}':
			depth--
		case c == ',':
			values++
		case c >= '0' && c <= '9':
			n := literalBytes(text[i:])
			if !boundedNumber(text[i : i+n]) {
				return fmt.Errorf("the number at byte %d has more than %d digits or an exponent beyond %d", i, maxNumberBytes, maxExponent)
			}
			i += n - 1
		}
	}
	if values > maxJSONValues {
		return fmt.Errorf("the JSON text has more than %d values", maxJSONValues)
	}
	return nil
}

func boundedNumber(literal []byte) bool {
	if e := bytes.IndexAny(literal, "eE"); e >= 0 {
		exponent, err := strconv.Atoi(string(literal[e+1:]))
		if err != nil || exponent > maxExponent || exponent < -maxExponent {
			return false
		}
	}
	return len(literal) <= maxNumberBytes
}

// stringBytes returns the length of the valid JSON string at the start of b, with its quotes.
func stringBytes(b []byte) int {
	i := 1
	for ; b[i] != '"'; i++ {
		if b[i] == '\\' {
			i++
		}
	}
	return i + 1
}

func literalBytes(b []byte) int {
	for i, c := range b {
		if c <= ' ' || c == ',' || c == ']' || c == '}' {
			return i
		}
	}
	return len(b)
}

func parseDocument(text []byte, maxDepth int) (*document, error) {
	if err := checkJSON(text, maxDepth); err != nil {
		return nil, err
	}
	r := documentReader(text)
	return r.value(), nil
}

// documentReader is the unread part of a valid JSON text.
type documentReader []byte

// more skips separators. It returns false after consuming the end of an array or object.
func (r *documentReader) more() bool {
	for c := (*r)[0]; c <= ' ' || c == ',' || c == ':'; c = (*r)[0] {
		r.take(1)
	}
	if c := (*r)[0]; c == ']' || c == '}' {
		r.take(1)
		return false
	}
	return true
}

func (r *documentReader) take(n int) []byte {
	b := (*r)[:n]
	*r = (*r)[n:]
	return b
}

func (r *documentReader) string() string {
	quoted := r.take(stringBytes(*r))
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var s string
	_ = json.Unmarshal(quoted, &s) // The text is valid.
	return s
}

func (r *documentReader) value() *document {
	r.more()
	kind := jsonNumber
	switch (*r)[0] {
	case '{':
		return r.object()
	case '[':
		d := &document{kind: jsonArray}
		for r.take(1); r.more(); {
			d.items = append(d.items, r.value())
		}
		return d
	case '"':
		return &document{kind: jsonString, text: r.string()}
	case 'n':
		kind = jsonNull
	case 't', 'f':
		kind = jsonBoolean
	}
	return &document{kind: kind, text: string(r.take(literalBytes(*r)))}
}

// object keeps the first position and the last value of a repeated name.
func (r *documentReader) object() *document {
	d, positions := &document{kind: jsonObject}, map[string]int{}
	for r.take(1); r.more(); {
		name := r.string()
		if i, repeated := positions[name]; repeated {
			d.members[i].value = r.value()
			continue
		}
		positions[name] = len(d.members)
		d.members = append(d.members, member{name, r.value()})
	}
	return d
}

// get returns nil if d is not an object with this member.
func (d *document) get(name string) *document {
	for _, m := range d.members {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

// string returns a member that is a string.
func (d *document) string(name string) (string, bool) {
	if v := d.get(name); v != nil && v.kind == jsonString {
		return v.text, true
	}
	return "", false
}

// list returns the items of a member that is an array.
func (d *document) list(name string) ([]*document, bool) {
	if v := d.get(name); v != nil && v.kind == jsonArray {
		return v.items, true
	}
	return nil, false
}

// generic converts d to the types that package json decodes to, with json.Number.
func (d *document) generic() any {
	switch d.kind {
	case jsonBoolean:
		return d.text == "true"
	case jsonNumber:
		return json.Number(d.text)
	case jsonString:
		return d.text
	case jsonArray:
		items := make([]any, len(d.items))
		for i, item := range d.items {
			items[i] = item.generic()
		}
		return items
	case jsonObject:
		members := make(map[string]any, len(d.members))
		for _, m := range d.members {
			members[m.name] = m.value.generic()
		}
		return members
	}
	return nil
}

type jsonStyle struct {
	sorted bool
	// javaNumbers prints a number with a fraction or an exponent as Java prints a double.
	javaNumbers bool
	// byValue prints equal numbers alike. The text is only for comparing.
	byValue bool
}

func (d *document) append(dst []byte, style jsonStyle) []byte {
	switch d.kind {
	case jsonString:
		return appendString(dst, d.text)
	case jsonArray:
		dst = append(dst, '[')
		for _, item := range d.items {
			dst = item.append(appendComma(dst), style)
		}
		return append(dst, ']')
	case jsonObject:
		return append(appendMembers(append(dst, '{'), d.members, style), '}')
	case jsonNumber:
		text := d.text
		if style.javaNumbers {
			text = javaNumber(text)
		}
		if style.byValue && text[0] != '"' && (text != "-0.0" || !style.javaNumbers) { // A double has infinities and two zeros.
			text = numberValue(text)
		}
		return append(dst, text...)
	}
	return append(dst, d.text...)
}

func appendMembers(dst []byte, members []member, style jsonStyle) []byte {
	if style.sorted {
		members = slices.SortedFunc(slices.Values(members), func(a, b member) int { return strings.Compare(a.name, b.name) })
	}
	for _, m := range members {
		dst = m.value.append(appendName(dst, m.name), style)
	}
	return dst
}

// appendComma appends a comma unless an array or object has just been opened.
func appendComma(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '[' || last == '{' {
		return dst
	}
	return append(dst, ',')
}

func appendName(dst []byte, name string) []byte {
	return append(appendString(appendComma(dst), name), ':')
}

// appendString escapes as Jackson does. Package json also escapes U+2028 and uses lower-case digits.
func appendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for _, c := range []byte(s) {
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if i := strings.IndexByte("\"\\\b\t\n\f\r", c); i >= 0 {
			dst = append(dst, '\\', `"\btnfr`[i])
		} else {
			dst = fmt.Appendf(dst, `\u%04X`, c)
		}
	}
	return append(dst, '"')
}

func javaNumber(literal string) string {
	if literal == "-0" {
		return "0"
	}
	if !strings.ContainsAny(literal, ".eE") {
		return literal
	}
	f, _ := strconv.ParseFloat(literal, 64) // An overflow gives an infinity, as in Java.
	withPoint := func(s string) string {
		if strings.Contains(s, ".") {
			return s
		}
		return s + ".0"
	}
	switch abs := math.Abs(f); {
	case math.IsInf(f, 1):
		return `"Infinity"`
	case math.IsInf(f, -1):
		return `"-Infinity"`
	case abs == 0 || abs >= 1e-3 && abs < 1e7:
		return withPoint(strconv.FormatFloat(f, 'f', -1, 64))
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	e, _ := strconv.Atoi(exponent) // FormatFloat wrote it.
	return withPoint(mantissa) + "E" + strconv.Itoa(e)
}

func compactJSON(text []byte) ([]byte, error) {
	if err := checkJSON(text, MaxDepth); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err := json.Compact(&b, text)
	return b.Bytes(), err
}
