package authn

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The login modules of the supported mechanisms.
const (
	PlainModule = kafkaSecurity + "plain.PlainLoginModule"
	ScramModule = kafkaSecurity + "scram.ScramLoginModule"
	OAuthModule = kafkaSecurity + "oauthbearer.OAuthBearerLoginModule"

	KerberosModule = "com.sun.security.auth.module.Krb5LoginModule"

	kafkaSecurity = "org.apache.kafka.common.security."
)

// JAASEntry is a login module with its options.
type JAASEntry struct {
	Module  string
	Options map[string]string
}

// ParseJAASEntry parses a value of sasl.jaas.config, which holds exactly one entry.
func ParseJAASEntry(text string) (JAASEntry, error) {
	p := jaasParser{text: text}
	entry := p.entry()
	if !p.atEnd() {
		p.fail("the end after one login module")
	}
	return entry, p.err
}

// parseJAASFile parses a JAAS file into its sections.
func parseJAASFile(text string) (map[string][]JAASEntry, error) {
	p := jaasParser{text: text}
	sections := make(map[string][]JAASEntry)
	for !p.atEnd() {
		name := p.word("a section name")
		if _, repeated := sections[name]; repeated {
			p.fail("a section name that is not repeated")
		}
		p.expect("{")
		sections[name] = nil
		for p.err == nil && !p.accept("}") {
			sections[name] = append(sections[name], p.entry())
		}
		p.expect(";")
	}
	return sections, p.err
}

// checkFileEntry rejects references to Java system properties, which Java expands in a JAAS file. Taken literally,
// such a reference would be a guessable password.
func checkFileEntry(entry JAASEntry) error {
	for _, value := range entry.Options {
		if _, rest, ok := strings.Cut(value, "${"); ok && strings.Contains(rest, "}") {
			return errors.New("${...} in a JAAS file is not supported: use sasl.jaas.config with config.providers")
		}
	}
	return nil
}

// jaasParser keeps its first error. Errors give a position and never quote the text, which holds passwords.
type jaasParser struct {
	text string
	pos  int
	err  error
}

func (p *jaasParser) fail(expected string) {
	if p.err == nil {
		before := p.text[:p.pos]
		p.err = fmt.Errorf("invalid JAAS syntax at line %d, column %d: expected %s",
			strings.Count(before, "\n")+1, p.pos-strings.LastIndexByte(before, '\n'), expected)
	}
	p.pos = len(p.text)
}

// atEnd skips white space and comments.
func (p *jaasParser) atEnd() bool {
	for p.pos < len(p.text) {
		rest := p.text[p.pos:]
		switch {
		case rest[0] <= ' ':
			rest = rest[1:]
		case strings.HasPrefix(rest, "//"):
			rest = strings.TrimLeftFunc(rest, func(r rune) bool { return r != '\n' && r != '\r' })
		case strings.HasPrefix(rest, "/*"):
			_, rest, _ = strings.Cut(rest[2:], "*/")
		default:
			return false
		}
		p.pos = len(p.text) - len(rest)
	}
	return true
}

func (p *jaasParser) accept(symbol string) bool {
	if p.atEnd() || !strings.HasPrefix(p.text[p.pos:], symbol) {
		return false
	}
	p.pos += len(symbol)
	return true
}

func (p *jaasParser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail("'" + symbol + "'")
	}
}

func (p *jaasParser) entry() JAASEntry {
	entry := JAASEntry{Module: p.word("a login module"), Options: make(map[string]string)}
	const flags = "required, requisite, sufficient or optional"
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(p.word(flags))) {
		p.fail(flags)
	}
	for p.err == nil && !p.accept(";") {
		name := p.word("an option or ';'")
		p.expect("=")
		entry.Options[name] = p.word("a value")
	}
	return entry
}

// word reads a bare word or a quoted string.
func (p *jaasParser) word(expected string) string {
	if p.accept(`"`) || p.accept("'") {
		return p.quoted(p.text[p.pos-1])
	}
	start := p.pos
	for p.pos < len(p.text) && p.text[p.pos] > ' ' && strings.IndexByte(`{};="'/`, p.text[p.pos]) < 0 {
		p.pos++
	}
	if p.pos == start {
		p.fail(expected)
		return ""
	}
	return p.text[start:p.pos]
}

func (p *jaasParser) quoted(quote byte) string {
	var value strings.Builder
	for p.pos < len(p.text) && p.text[p.pos] != '\n' {
		c := p.text[p.pos]
		p.pos++
		switch {
		case c == quote:
			return value.String()
		case c == '\\' && p.pos < len(p.text):
			value.WriteString(p.escape())
		default:
			value.WriteByte(c)
		}
	}
	p.fail("a closing quote")
	return ""
}

// escape reads what follows a backslash: up to three octal digits, a C escape, or a byte that stands for itself.
func (p *jaasParser) escape() string {
	rest := p.text[p.pos:]
	for digits := min(3, len(rest)); digits > 0; digits-- {
		if code, err := strconv.ParseUint(rest[:digits], 8, 8); err == nil {
			p.pos += digits
			return string(rune(code))
		}
	}
	p.pos++
	if i := strings.IndexByte("abfnrtv", rest[0]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return rest[:1]
}
