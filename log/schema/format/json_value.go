package format

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// NormalizerByteCost bounds the memory of a Normalizer for each byte of its longest text. An object of the shortest
// members takes the most.
const NormalizerByteCost = 24

// Normalizer maps all spellings of a JSON value to one text, and different values to different texts. It ignores white
// space, escapes, the order of members and the notation of numbers. Of a repeated name the last value counts.
//
// Unlike a document, it keeps unpaired surrogates apart, and takes numbers of any length. The zero value is ready for use.
type Normalizer struct {
	out, scratch []byte
	// members is a stack with the members of the open objects.
	members []memberSpan
}

// memberSpan locates a member in Normalizer.out. Its name ends at colon.
type memberSpan struct{ start, colon, end int }

// Normalize returns a text that is only for comparing, and valid until the next call. It fails for invalid JSON, for
// more than MaxDepth levels, and for a number other than zero whose exponent has more than 18 digits.
func (n *Normalizer) Normalize(text []byte) (normal []byte, ok bool) {
	text = bytes.TrimPrefix(text, []byte("\uFEFF")) // RFC 8259 lets a parser ignore a byte order mark.
	if !utf8.Valid(text) || !json.Valid(text) {
		return nil, false
	}

	n.out = n.out[:0]
	n.members = n.members[:0]
	r := documentReader(text)
	if !n.value(&r, MaxDepth) {
		return nil, false
	}
	return n.out, true
}

func (n *Normalizer) value(r *documentReader, levels int) bool {
	r.more()
	switch (*r)[0] {
	case '{':
		return levels > 0 && n.object(r, levels-1)
	case '[':
		return levels > 0 && n.array(r, levels-1)
	case '"':
		n.string(r)
		return true
	case 'n', 't', 'f':
		n.out = append(n.out, r.take(literalBytes(*r))...)
		return true
	}
	return n.number(r.take(literalBytes(*r)))
}

func (n *Normalizer) array(r *documentReader, levels int) bool {
	n.out = append(n.out, '[')
	for r.take(1); r.more(); {
		if !n.value(r, levels) {
			return false
		}
		n.out = append(n.out, ',')
	}
	n.out = append(n.out, ']')
	return true
}

func (n *Normalizer) object(r *documentReader, levels int) bool {
	n.out = append(n.out, '{')
	start := len(n.out)
	outer := len(n.members)

	for r.take(1); r.more(); {
		m := memberSpan{start: len(n.out)}
		n.string(r)
		m.colon = len(n.out)
		if !n.value(r, levels) {
			return false
		}
		m.end = len(n.out)
		n.members = append(n.members, m)
	}

	members := n.members[outer:]
	byName := func(a, b memberSpan) int { return bytes.Compare(n.out[a.start:a.colon], n.out[b.start:b.colon]) }
	slices.SortStableFunc(members, byName)
	n.scratch = n.scratch[:0]
	for i, m := range members {
		if i+1 == len(members) || byName(m, members[i+1]) != 0 {
			n.scratch = append(n.scratch, n.out[m.start:m.end]...)
		}
	}

	n.members = n.members[:outer]
	n.out = append(append(n.out[:start], n.scratch...), '}')
	return true
}

// string escapes only quotes, backslashes and unpaired surrogates, which have no UTF-8.
func (n *Normalizer) string(r *documentReader) {
	rest := r.take(stringBytes(*r))
	for {
		plain, escaped, found := bytes.Cut(rest, []byte(`\`))
		n.out = append(n.out, plain...)
		if !found {
			return
		}

		var c rune
		c, rest = unescape(escaped)
		if c == '"' || c == '\\' || utf16.IsSurrogate(c) {
			n.out = strconv.AppendInt(append(n.out, '\\'), int64(c), 16)
			n.out = append(n.out, ';')
		} else {
			n.out = utf8.AppendRune(n.out, c)
		}
	}
}

// unescape decodes what follows a backslash in a valid JSON string. It joins a pair of surrogates.
func unescape(b []byte) (c rune, rest []byte) {
	if b[0] != 'u' {
		return rune("\"\\/\b\f\n\r\t"[bytes.IndexByte([]byte(`"\/bfnrt`), b[0])]), b[1:]
	}
	unit := func(digits []byte) rune {
		value, _ := strconv.ParseUint(string(digits[:4]), 16, 16) // The text is valid.
		return rune(value)
	}

	c = unit(b[1:])
	rest = b[len("u0000"):]
	if next, escaped := bytes.CutPrefix(rest, []byte(`\u`)); escaped {
		if pair := utf16.DecodeRune(c, unit(next)); pair != utf8.RuneError {
			return pair, next[4:]
		}
	}
	return c, rest
}

// number writes the significant digits and their power of ten. It never computes the value, so it loses no precision.
func (n *Normalizer) number(literal []byte) bool {
	const maxPower = 1e18 // Adding a count of digits to it cannot overflow.
	mantissa := literal
	exponent := []byte("0")
	if e := bytes.IndexAny(literal, "eE"); e >= 0 {
		mantissa = literal[:e]
		exponent = literal[e+1:]
	}
	unsigned, negative := bytes.CutPrefix(mantissa, []byte("-"))
	whole, fraction, _ := bytes.Cut(unsigned, []byte("."))

	n.scratch = append(append(n.scratch[:0], whole...), fraction...)
	trimmed := bytes.TrimRight(n.scratch, "0")
	digits := bytes.TrimLeft(trimmed, "0")
	if len(digits) == 0 {
		n.out = append(n.out, '0')
		return true
	}

	power, err := strconv.ParseInt(string(exponent), 10, 64)
	if err != nil || power >= maxPower || power <= -maxPower {
		return false
	}
	if negative {
		n.out = append(n.out, '-')
	}
	n.out = append(append(n.out, digits...), 'e')
	n.out = strconv.AppendInt(n.out, power+int64(len(whole)-len(trimmed)), 10)
	return true
}
