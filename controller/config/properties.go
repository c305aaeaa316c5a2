package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxPropertiesBytes bounds a .properties file: a larger one is surely not meant as such.
const MaxPropertiesBytes = 4 << 20

// ParseProperties reads a .properties file in Java's format (java.util.Properties.load), in UTF-8 or else Latin-1:
//
//	# comment, also !           key=value   key: value   key value
//	key = a, \                  a backslash at the end goes on in the next line,
//	      b                     whose leading blanks are dropped
//	\t \n \r \f \\ \=  \u00e9   escapes, in keys and values
//
// A key given twice keeps its last value.
func ParseProperties(r io.Reader) (map[string]string, error) {
	layer, err := parseLayer(r)
	return layer.Values, err
}

func parseLayer(r io.Reader) (Layer, error) {
	text, err := io.ReadAll(io.LimitReader(r, MaxPropertiesBytes+1))
	if err != nil {
		return Layer{}, fmt.Errorf("read properties: %w", err)
	}
	if len(text) > MaxPropertiesBytes {
		return Layer{}, fmt.Errorf("properties are larger than %d bytes", MaxPropertiesBytes)
	}
	decoded, err := decodeText(text)
	if err != nil {
		return Layer{}, err
	}
	return parseDecoded(decoded)
}

func parseDecoded(decoded string) (Layer, error) {
	layer := Layer{Values: make(map[string]string)}
	lines := logicalLines{rest: decoded}
	for lines.next() {
		rawKey, rawValue := splitPair(lines.line)
		key, err := unescape(rawKey)
		if err != nil {
			return Layer{}, fmt.Errorf("line %d: %w", lines.number, err)
		}
		value, err := unescape(rawValue)
		if err != nil {
			return Layer{}, fmt.Errorf("line %d: %w", lines.number, err)
		}
		layer.Set(key, value)
	}
	return layer, nil
}

// decodeText reads UTF-8, and anything else as Latin-1, which is what Kafka assumes. UTF-16 is rejected: as Latin-1 it
// would yield only unknown keys, and the broker would start without its security settings.
func decodeText(text []byte) (string, error) {
	if bytes.HasPrefix(text, []byte{0xff, 0xfe}) || bytes.HasPrefix(text, []byte{0xfe, 0xff}) ||
		bytes.IndexByte(text[:min(2, len(text))], 0) >= 0 {
		return "", errors.New("the file is encoded as UTF-16: save it as UTF-8")
	}
	if text = bytes.TrimPrefix(text, []byte("\ufeff")); utf8.Valid(text) {
		return string(text), nil
	}
	return latin1(text), nil
}

func latin1(text []byte) string {
	var decoded strings.Builder
	for _, b := range text {
		decoded.WriteRune(rune(b))
	}
	return decoded.String()
}

// logicalLines joins continued lines and skips blank ones and comments.
type logicalLines struct {
	rest   string
	line   string
	number int // of the line that the logical one begins on
	read   int // natural lines read
}

func (l *logicalLines) next() bool {
	for l.rest != "" {
		line := l.natural()
		l.number = l.read
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		if !continued(line) {
			l.line = line
			return true
		}
		var joined strings.Builder
		for {
			more := continued(line)
			if more {
				line = line[:len(line)-1]
			}
			joined.WriteString(line)
			if !more || l.rest == "" {
				break
			}
			line = l.natural()
		}
		l.line = joined.String()
		return true
	}
	return false
}

// natural cuts one line off, without its leading blanks. Lines end in \n, \r or \r\n.
func (l *logicalLines) natural() string {
	l.read++
	end := strings.IndexAny(l.rest, "\r\n")
	line := l.rest
	switch {
	case end < 0:
		l.rest = ""
	case strings.HasPrefix(l.rest[end:], "\r\n"):
		line, l.rest = l.rest[:end], l.rest[end+2:]
	default:
		line, l.rest = l.rest[:end], l.rest[end+1:]
	}
	return strings.TrimLeft(line, " \t\f")
}

// continued reports whether a line ends in an odd number of backslashes.
func continued(line string) bool {
	n := len(line) - len(strings.TrimRight(line, `\`))
	return n%2 == 1
}

// splitPair cuts a logical line at the first unescaped '=', ':' or blank.
func splitPair(line string) (key, value string) {
	end := len(line)
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
			continue
		}
		if strings.IndexByte("=: \t\f", line[i]) >= 0 {
			end = i
			break
		}
	}
	value = strings.TrimLeft(line[end:], " \t\f")
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], " \t\f")
	}
	return line[:end], value
}

// unescape resolves backslashes. An unknown escape stands for its second character.
func unescape(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			out.WriteByte(s[i])
			continue
		}
		i++
		if i == len(s) {
			break
		}
		switch s[i] {
		case 't':
			out.WriteByte('\t')
		case 'n':
			out.WriteByte('\n')
		case 'r':
			out.WriteByte('\r')
		case 'f':
			out.WriteByte('\f')
		case 'u':
			r, n, err := unicodeEscape(s[i-1:])
			if err != nil {
				return "", err
			}
			out.WriteRune(r)
			i += n - 2
		default:
			out.WriteByte(s[i])
		}
	}
	return out.String(), nil
}

// unicodeEscape reads \uXXXX, or two of them that make one character. n is the bytes read.
func unicodeEscape(s string) (r rune, n int, err error) {
	first, err := hex4(s)
	if err != nil {
		return 0, 0, err
	}
	if !utf16.IsSurrogate(first) {
		return first, 6, nil
	}
	if second, err := hex4(s[6:]); err == nil {
		if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
			return pair, 12, nil
		}
	}
	return utf8.RuneError, 6, nil
}

func hex4(s string) (rune, error) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, fmt.Errorf(`malformed \uxxxx escape`)
	}
	n, err := strconv.ParseUint(s[2:6], 16, 32)
	if err != nil {
		return 0, fmt.Errorf(`malformed \uxxxx escape %q`, s[:6])
	}
	return rune(n), nil
}
