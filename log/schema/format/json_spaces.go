package format

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// ECMA-262's \s has more characters than RE2's. Stored schemas have always been read as RE2 does, and the wider class can
// also reject a value: through \S, a negated class, "not", "oneOf" or patternProperties. So a value is valid if the whole
// schema accepts it in either reading.

const (
	// extraSpaces are the characters that only ECMA-262 counts as white space.
	extraSpaces = "\v\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u2028\u2029\u202f\u205f\u3000\ufeff"

	// The contents of a class for \s and \S. Each begins and ends with a class, so that a hyphen beside it forms no range.
	spaceItems    = `\s` + extraSpaces + `\s`
	nonSpaceItems = `\d\x00-\x08\x0e-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027}\x{202a}-\x{202e}\x{2030}-\x{205e}` +
		`\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff}\d`
)

// wideReading is a schema with ECMA-262's white space. Few values need it, so it is compiled on the first use.
// Schema.MemoryBytes omits it, because a limit on that would reject batches which do not need it.
type wideReading struct {
	// cost is the memory for compile, which returns nil if the wider patterns exceed a limit.
	cost     func() int
	compile  func() *jsonSchema
	compiled atomic.Bool
}

func newWideReading(d *document, text string, references []Reference) *wideReading {
	return &wideReading{
		cost: sync.OnceValue(func() int { return ParseCost(JSON, text, references) }),
		compile: sync.OnceValue(func() *jsonSchema {
			var panicked error
			defer recoverTo(&panicked)
			s, _ := compileJSON(d, references, true) // The first reading has reported the flaws.
			return s
		}),
	}
}

// validateEither validates a payload, and if white space may be why that fails, again in the wide reading.
func (s *jsonSchema) validateEither(ctx context.Context, payload []byte) (work int, err error) {
	work, err = s.validate(ctx, payload)
	if _, rejected := errors.AsType[*FieldError](err); !rejected || s.wide == nil || !hasExtraSpace(payload) {
		return work, err
	}

	wide, noMemory := s.wide.schema(ctx)
	if noMemory != nil {
		return work, noMemory
	}
	if wide == nil {
		return work, err
	}
	more, err := wide.validate(ctx, payload)
	return work + more, err
}

func (w *wideReading) schema(ctx context.Context) (*jsonSchema, error) {
	if !w.compiled.Load() {
		// A caller may hold memory.Parsing, and so must not wait for it.
		reserved, err := memory.Documents.ReserveFor(ctx, w.cost())
		if err != nil {
			return nil, err
		}
		defer reserved.Release()
		defer w.compiled.Store(true)
	}
	return w.compile(), nil
}

// hasExtraSpace reports whether a JSON text has one of extraSpaces, as it is or escaped.
func hasExtraSpace(text []byte) bool {
	if checkJSON(text, MaxDepth) != nil {
		return false
	}
	for {
		plain, escaped, found := bytes.Cut(text, []byte(`\`))
		if bytes.ContainsAny(plain, extraSpaces) {
			return true
		}
		if !found {
			return false
		}

		var c rune
		c, text = unescape(escaped)
		if strings.ContainsRune(extraSpaces, c) {
			return true
		}
	}
}

// widenSpaces rewrites \s and \S in a pattern of RE2's syntax.
func widenSpaces(pattern string) string {
	var out strings.Builder
	inClass := false

	for pattern != "" {
		token := patternToken(pattern, inClass)
		pattern = pattern[len(token):]

		items := spaceItems
		if token == `\S` {
			items = nonSpaceItems
		}
		switch {
		case token != `\s` && token != `\S`:
			out.WriteString(token)
			inClass = token[0] == '[' || (inClass && token != "]")
		case inClass:
			out.WriteString(items)
		default:
			out.WriteString("[" + items + "]")
		}
	}
	return out.String()
}

// patternToken returns the next byte of a pattern, together with the following ones that have no meaning of their own.
func patternToken(pattern string, inClass bool) string {
	switch {
	case strings.HasPrefix(pattern, `\Q`):
		if end := strings.Index(pattern, `\E`); end >= 0 {
			return pattern[:end+len(`\E`)]
		}
		return pattern
	case pattern[0] == '\\':
		return pattern[:min(2, len(pattern))]
	case inClass && strings.HasPrefix(pattern, "[:"):
		if end := strings.Index(pattern[2:], ":]"); end >= 0 {
			return pattern[:end+len("[::]")]
		}
	case !inClass:
		for _, opening := range [...]string{"[]", "[^]"} { // In RE2, a bracket that comes first is a character.
			if strings.HasPrefix(pattern, opening) {
				return opening
			}
		}
	}
	return pattern[:1]
}
