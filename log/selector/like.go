package selector

import (
	"bytes"
	"unicode/utf8"
)

// pattern is the right side of LIKE, cut at each %. The pieces are looked for one behind the other,
// each as early as it can be, so that nothing is tried twice.
type pattern struct {
	pieces      []piece
	first, last bool // the first piece is where the text begins, the last where it ends
}

// piece holds characters; any means any one character.
type piece struct {
	chars []byte // without any: the characters in a row
	runes []rune // with any
	searcher
}

const anyRune = -1

// maxAnyPiece bounds the characters of a piece that holds _: each takes one bit of a word.
const maxAnyPiece = 64

// parsePattern compiles a pattern; expected is set when it cannot be.
func parsePattern(s string, escape rune) (p pattern, expected string) {
	var piecesOf [][]rune
	cur := []rune{}
	escaped := false
	for _, r := range s {
		switch {
		case escaped:
			if r != '%' && r != '_' && r != escape {
				return p, "%, _ or the escape character itself after the escape character"
			}
			cur, escaped = append(cur, r), false
		case r == escape:
			escaped = true
		case r == '%':
			piecesOf, cur = append(piecesOf, cur), []rune{}
		case r == '_':
			cur = append(cur, anyRune)
		default:
			cur = append(cur, r)
		}
	}
	if escaped {
		return p, "%, _ or the escape character itself after the escape character"
	}
	piecesOf = append(piecesOf, cur)
	p.first, p.last = len(piecesOf[0]) > 0, len(cur) > 0
	if len(piecesOf) == 1 {
		p.first, p.last = true, true
	}
	for _, runes := range piecesOf {
		if len(runes) == 0 && len(piecesOf) > 1 {
			continue
		}
		x := newPiece(runes)
		if len(x.runes) > maxAnyPiece {
			return p, "at most 64 characters between two % when they include _"
		}
		p.pieces = append(p.pieces, x)
	}
	return p, ""
}

func newPiece(runes []rune) piece {
	for _, r := range runes {
		if r == anyRune {
			return piece{runes: runes, searcher: newWildcards(runes)}
		}
	}
	chars := []byte(string(runes))
	return piece{chars: chars, searcher: newLiteral(chars)}
}

// prefix gives the length of the piece where b begins with it, or -1.
func (x *piece) prefix(b []byte) int {
	if x.runes == nil {
		if bytes.HasPrefix(b, x.chars) {
			return len(x.chars)
		}
		return -1
	}
	at := 0
	for _, want := range x.runes {
		r, size := utf8.DecodeRune(b[at:])
		if size == 0 || want != anyRune && (r != want || r == utf8.RuneError && size == 1) {
			return -1
		}
		at += size
	}
	return at
}

// suffix reports whether b ends with the piece.
func (x *piece) suffix(b []byte) bool {
	if x.runes == nil {
		return bytes.HasSuffix(b, x.chars)
	}
	at := len(b)
	for range x.runes {
		_, size := utf8.DecodeLastRune(b[:at])
		at -= size
	}
	return x.prefix(b[at:]) == len(b)-at
}

func (p *pattern) match(b []byte) bool {
	rest := p.pieces
	if p.first {
		n := rest[0].prefix(b)
		if n < 0 {
			return false
		}
		if len(rest) == 1 && p.last {
			return n == len(b)
		}
		b, rest = b[n:], rest[1:]
	}
	for i := range rest {
		if i == len(rest)-1 && p.last {
			return rest[i].suffix(b)
		}
		at := rest[i].after(b)
		if at < 0 {
			return false
		}
		b = b[at:]
	}
	return true
}
