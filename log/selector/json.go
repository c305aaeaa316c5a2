package selector

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
)

// path leads to a value in a JSON document: $.order.lines[0]['unit price'].
type path []step

// step is the name of a member, or the place of an element.
type step struct {
	name  []byte // nil: an element
	index int
}

// parsePath reads a path; ok is false with where it is wrong, in bytes, and what was expected.
func parsePath(s string) (p path, at int, expected string) {
	if !strings.HasPrefix(s, "$") {
		return nil, 0, "a path that begins with $, such as $.order.id"
	}
	for at = 1; at < len(s); {
		switch rest := s[at:]; {
		case rest[0] == '.':
			n := strings.IndexAny(rest[1:], ".[") + 1
			if n == 0 {
				n = len(rest)
			}
			if n == 1 {
				return nil, at + 1, "a member name"
			}
			p = append(p, step{name: []byte(rest[1:n])})
			at += n
		case strings.HasPrefix(rest, "['"):
			n := strings.Index(rest, "']")
			if n < 2 {
				return nil, at, "a name such as [''unit price'']"
			}
			p = append(p, step{name: []byte(rest[2:n])})
			at += n + 2
		case rest[0] == '[':
			n := strings.IndexByte(rest, ']')
			index, err := strconv.ParseUint(rest[1:max(n, 1)], 10, 31)
			if err != nil {
				return nil, at, "an index such as [0], or a name such as [''unit price'']"
			}
			p = append(p, step{index: int(index)})
			at += n + 1
		default:
			return nil, at, "a path step: .name, ['name'] or [0]"
		}
	}
	return p, at, ""
}

// cursor goes forward through a document. It looks only at what lies before the value that is
// asked for; failed is set where that is no JSON.
type cursor struct {
	b      []byte
	at     int
	failed bool
	// last selects the last of several members with one name, and repeated reports that there were several.
	last, repeated bool
	quoted         bool // the value that was found is a string
}

// peek gives the next byte that is no space, 0 at the end.
func (c *cursor) peek() byte {
	for c.at < len(c.b) {
		switch c.b[c.at] {
		case ' ', '\t', '\r', '\n':
			c.at++
		default:
			return c.b[c.at]
		}
	}
	return 0
}

func (c *cursor) take(want byte) bool {
	if c.peek() != want {
		c.failed = true
		return false
	}
	c.at++
	return true
}

// str reads a string: what stands between its quotes, and whether that holds escapes.
func (c *cursor) str() (raw []byte, escaped bool) {
	if !c.take('"') {
		return nil, false
	}
	start := c.at
	for c.at < len(c.b) {
		n := bytes.IndexByte(c.b[c.at:], '"')
		if n < 0 {
			break
		}
		part := c.b[c.at : c.at+n]
		c.at += n + 1
		escaped = escaped || bytes.IndexByte(part, '\\') >= 0
		slashes := 0
		for i := c.at - 2; i >= start && c.b[i] == '\\'; i-- {
			slashes++
		}
		if slashes%2 == 0 {
			return c.b[start : c.at-1], escaped
		}
	}
	c.failed, c.at = true, len(c.b)
	return nil, false
}

var endsScalar = [256]bool{',': true, ']': true, '}': true, ' ': true, '\t': true, '\r': true, '\n': true}

// skip goes over one value and gives its bytes.
func (c *cursor) skip() []byte {
	first := c.peek()
	start := c.at
	switch first {
	case '"':
		c.str()
	case '{', '[':
		c.composite()
	default:
		for c.at < len(c.b) && !endsScalar[c.b[c.at]] {
			c.at++
		}
		if !scalar(c.b[start:c.at]) {
			c.failed = true
		}
	}
	if c.failed {
		return nil
	}
	return c.b[start:c.at]
}

// composite goes over an object or an array, whatever it holds.
func (c *cursor) composite() {
	for depth := 0; !c.failed && c.at < len(c.b); {
		switch c.b[c.at] {
		case '"':
			c.str()
			continue
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				c.at++
				return
			}
		}
		c.at++
	}
	c.failed = true
}

func scalar(b []byte) bool {
	switch string(b) {
	case "true", "false", "null":
		return true
	}
	_, ok := parseNumber(b)
	return ok && b[0] != '+' && b[0] != '.'
}

// find gives the value that the path leads to: a string without its quotes, anything else as it is
// written. It is nil when there is none, or null.
func (p path) find(doc []byte) (found []byte, failed bool) { return (&cursor{b: doc}).find(p) }

func (c *cursor) find(p path) (found []byte, failed bool) {
	for i := range p {
		if !c.descend(&p[i]) {
			return nil, c.failed
		}
	}
	if c.quoted = c.peek() == '"'; !c.quoted {
		raw := c.skip()
		if string(raw) == "null" {
			return nil, false
		}
		return raw, c.failed
	}
	start := c.at
	raw, escaped := c.str()
	if !escaped || c.failed {
		return raw, c.failed
	}
	var s string
	if json.Unmarshal(c.b[start:c.at], &s) != nil {
		return nil, true
	}
	return []byte(s), false
}

// enter goes into an object or an array; false when it is empty, or the value is something else.
func (c *cursor) enter(opening, closing byte) bool {
	switch c.peek() {
	case opening:
		c.at++
		return c.peek() != closing
	case '{', '[':
	default:
		c.skip() // tells whether it is JSON at all
	}
	return false
}

// descend goes to a member or an element of the value at the cursor; false when it has none such.
func (c *cursor) descend(s *step) bool {
	if s.name == nil {
		return c.element(s.index)
	}
	if !c.enter('{', '}') || !c.member(s) {
		return false
	}
	// Searching the bytes is much faster than walking them. An escape can spell the name too.
	if rest := c.b[c.at:]; c.last && (bytes.Contains(rest, s.name) || bytes.IndexByte(rest, '\\') >= 0) {
		for ahead := *c; ahead.more('}') && ahead.member(s); {
			c.at, c.repeated = ahead.at, true
		}
	}
	return true
}

// member goes to the value of the next member with the step's name.
func (c *cursor) member(s *step) bool {
	for {
		name, escaped := c.str()
		if !c.take(':') {
			return false
		}
		if escaped {
			var plain string
			if json.Unmarshal(append(append([]byte{'"'}, name...), '"'), &plain) != nil {
				c.failed = true
				return false
			}
			name = []byte(plain)
		}
		if bytes.Equal(name, s.name) {
			return true
		}
		if !c.more('}') {
			return false
		}
	}
}

func (c *cursor) element(n int) bool {
	if !c.enter('[', ']') {
		return false
	}
	for ; n > 0; n-- {
		if !c.more(']') {
			return false
		}
	}
	return true
}

// more goes over a value and the comma behind it; false when closing ends the list there.
func (c *cursor) more(closing byte) bool {
	c.skip()
	if c.failed || c.peek() == closing {
		return false
	}
	return c.take(',')
}
