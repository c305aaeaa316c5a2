package selector

import (
	"bytes"
	"unicode/utf8"
)

// searcher finds one piece of a LIKE pattern in time linear in the text, whatever the piece holds.
type searcher interface {
	// after returns the position after the first occurrence of the piece in text, or -1.
	after(text []byte) int
}

// maxShortLiteral is the longest literal left to bytes.Index, which may compare the whole literal at many positions.
const maxShortLiteral = 32

type shortLiteral []byte

func (s shortLiteral) after(text []byte) int {
	if at := bytes.Index(text, s); at >= 0 {
		return at + len(s)
	}
	return -1
}

// longLiteral searches with the Knuth-Morris-Pratt algorithm.
type longLiteral struct {
	chars []byte
	// border[n] is the length of the longest proper prefix of chars[:n] that is also its suffix.
	border []int
}

func newLiteral(chars []byte) searcher {
	if len(chars) <= maxShortLiteral {
		return shortLiteral(chars)
	}
	l := &longLiteral{chars: chars, border: make([]int, len(chars))}
	for n := 2; n < len(chars); n++ {
		l.border[n] = l.extend(l.border[n-1], chars[n-1])
	}
	return l
}

// extend returns how many bytes of the literal match when c follows a match of n bytes.
func (l *longLiteral) extend(n int, c byte) int {
	for n > 0 && l.chars[n] != c {
		n = l.border[n]
	}
	if l.chars[n] == c {
		n++
	}
	return n
}

func (l *longLiteral) after(text []byte) int {
	from := bytes.Index(text, l.chars[:maxShortLiteral]) // rules out most texts faster
	for at, n := from, 0; from >= 0 && at < len(text); at++ {
		if n = l.extend(n, text[at]); n == len(l.chars) {
			return at + 1
		}
	}
	return -1
}

// wildcards searches for a piece with _ using the shift-and algorithm. Bit i of a mask stands for character i of the
// piece.
type wildcards struct {
	ascii      [utf8.RuneSelf]uint64
	others     map[rune]uint64
	wild, last uint64
}

func newWildcards(runes []rune) *wildcards {
	w := &wildcards{others: make(map[rune]uint64), last: 1 << (len(runes) - 1)}
	for i, r := range runes {
		switch {
		case r == anyRune:
			w.wild |= 1 << i
		case r < utf8.RuneSelf:
			w.ascii[r] |= 1 << i
		default:
			w.others[r] |= 1 << i
		}
	}
	return w
}

func (w *wildcards) after(text []byte) int {
	var matched uint64 // bit i: the text so far ends with the first i+1 characters
	for at := 0; at < len(text); {
		mask := w.wild
		if c := text[at]; c < utf8.RuneSelf {
			mask |= w.ascii[c]
			at++
		} else {
			r, size := utf8.DecodeRune(text[at:])
			if size > 1 { // a byte that is not UTF-8 matches only _
				mask |= w.others[r]
			}
			at += size
		}
		if matched = (matched<<1 | 1) & mask; matched&w.last != 0 {
			return at
		}
	}
	return -1
}
