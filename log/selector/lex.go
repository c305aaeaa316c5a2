package selector

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Error is a text that is no filter.
type Error struct {
	Column   int // of the text, from 1, in characters
	Expected string
	Found    string
}

// Error says where, and what was expected.
func (e *Error) Error() string {
	if e.Found == "" {
		return fmt.Sprintf("column %d: expected %s", e.Column, e.Expected)
	}
	return fmt.Sprintf("column %d: expected %s, found %s", e.Column, e.Expected, e.Found)
}

type kind int8

const (
	end    kind = iota
	word        // a keyword or a field's name, in lower case
	text        // what stood between quotes
	number      // without a sign
	symbol      // = <> < <= > >= ( ) , + -
)

type token struct {
	kind kind
	at   int // position in bytes
	s    string
}

// String shows a token in an error.
func (t token) String() string {
	switch t.kind {
	case end:
		return "the end"
	case text:
		return "the string '" + shortened(strings.ReplaceAll(t.s, "'", "''")) + "'"
	}
	return shortened(t.s)
}

// shortened keeps an error on one line.
func shortened(s string) string {
	const most = 40
	if len(s) <= most {
		return s
	}
	cut := most
	for cut > 0 && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + "..."
}

type lexer struct {
	src string
	at  int
}

func (l *lexer) fail(at int, expected, found string) error {
	return &Error{Column: utf8.RuneCountInString(l.src[:at]) + 1, Expected: expected, Found: found}
}

func (l *lexer) next() (token, error) {
	for l.at < len(l.src) && strings.IndexByte(" \t\r\n", l.src[l.at]) >= 0 {
		l.at++
	}
	start := l.at
	if start == len(l.src) {
		return token{kind: end, at: start}, nil
	}
	switch c := l.src[start]; {
	case c == '\'':
		return l.quoted()
	case isDigit(c) || c == '.':
		return l.number()
	case isLetter(c):
		for l.at < len(l.src) && (isLetter(l.src[l.at]) || isDigit(l.src[l.at])) {
			l.at++
		}
		return token{word, start, strings.ToLower(l.src[start:l.at])}, nil
	}
	for _, s := range [...]string{"<>", "!=", "<=", ">=", "=", "<", ">", "(", ")", ",", "+", "-"} {
		if strings.HasPrefix(l.src[start:], s) {
			l.at += len(s)
			if s == "!=" { // not of SQL92, and written by everybody
				s = "<>"
			}
			return token{symbol, start, s}, nil
		}
	}
	r, size := utf8.DecodeRuneInString(l.src[start:])
	expected := "a field, a value or an operator"
	if r == '"' {
		expected = "a string in single quotes"
	}
	if r == utf8.RuneError && size == 1 {
		return token{}, l.fail(start, "valid UTF-8", fmt.Sprintf("the byte 0x%02x", l.src[start]))
	}
	return token{}, l.fail(start, expected, fmt.Sprintf("%q", r))
}

// quoted reads 'text', in which two quotes are one.
func (l *lexer) quoted() (token, error) {
	start := l.at
	var b strings.Builder
	for at := start + 1; at < len(l.src); {
		n := strings.IndexByte(l.src[at:], '\'')
		if n < 0 {
			break
		}
		b.WriteString(l.src[at : at+n])
		at += n + 1
		if at == len(l.src) || l.src[at] != '\'' {
			l.at = at
			return token{text, start, b.String()}, nil
		}
		b.WriteByte('\'')
		at++
	}
	return token{}, l.fail(len(l.src), fmt.Sprintf("a closing quote for the string at column %d",
		utf8.RuneCountInString(l.src[:start])+1), "")
}

func (l *lexer) number() (token, error) {
	start := l.at
	for l.at < len(l.src) {
		c := l.src[l.at]
		signed := (c == '+' || c == '-') && l.at > start && l.src[l.at-1]|0x20 == 'e'
		if !isDigit(c) && !isLetter(c) && c != '.' && !signed {
			break
		}
		l.at++
	}
	s := l.src[start:l.at]
	if _, ok := parseNumber([]byte(s)); !ok {
		return token{}, l.fail(start, "a number, such as 12, 0.5 or 1e6", shortened(s))
	}
	return token{number, start, s}, nil
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' }
