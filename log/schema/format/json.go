package format

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const (
	// jsonBase is the base URL of a schema without $id.
	jsonBase = "registry:///"
	jsonRoot = jsonBase + "schema"
	// maxSubschemas limits the objects and booleans of a schema with its references. Compiling takes quadratic time.
	maxSubschemas = 10_000
	// maxPatternSize limits the instructions of all regular expressions of a schema.
	maxPatternSize = 200_000
)

type jsonSchema struct {
	document *document
	root     *jsonschema.Schema
	// anchored holds the schemas that a $dynamicRef or $recursiveRef can select.
	anchored    []*jsonschema.Schema
	patternSize int
	// unsupported is a pattern that cannot be evaluated, or "".
	unsupported string
	// hasSpaceClass is true if a pattern has \s or \S. The schema that Parse returns then has wide.
	hasSpaceClass bool
	wide          *wideReading
}

// jsonLoader replaces the library's loader, which reads files. It serves only the references.
type jsonLoader struct {
	names      []string
	references []Reference // valid JSON, parsed one at a time because a document is much larger than its text
	subschemas int
	anchors    []string // the locations of dynamic and recursive anchors
	patterns   map[string]*jsonPattern
	size       int // of the patterns
	repair     func(location string, resource any)
	wideSpaces bool // \s is that of ECMA-262
}

func (s *Schema) parseJSON(text string, references []Reference) error {
	const jsonLevels = 2 * MaxDepth // A property takes two levels of JSON.
	d, err := parseDocument([]byte(text), jsonLevels)
	if err != nil {
		return err
	}
	for _, r := range references {
		if err := checkJSON([]byte(r.Text), jsonLevels); err != nil {
			return fmt.Errorf("reference %.100q: %w", r.Name, err)
		}
	}
	if s.json, s.flaw = compileJSON(d, references, false); s.json == nil {
		return s.flaw
	}
	if s.json.hasSpaceClass {
		s.json.wide = newWideReading(d, text, references)
	}
	s.canonical = string(d.append(nil, jsonStyle{}))
	s.recordName, _ = d.string("title")
	s.identify(s.canonical)
	return nil
}

// compileJSON returns a schema together with its flaw, or only an error.
func compileJSON(d *document, references []Reference, wideSpaces bool) (*jsonSchema, error) {
	var names []string
	for _, r := range references {
		names = append(names, strings.TrimSuffix(r.Name, "#"))
	}
	newLoader := func() *jsonLoader {
		return &jsonLoader{names: names, references: references, patterns: map[string]*jsonPattern{}, wideSpaces: wideSpaces}
	}
	s, err := newLoader().compile(d)
	if err == nil {
		return s, nil
	}

	flawed := false
	l := newLoader()
	l.repair = func(location string, resource any) { flawed = !repairJSON(resource) && location == jsonRoot || flawed }
	repaired, repairedErr := l.compile(d)
	if !flawed {
		err = repairedErr
	}
	if err != nil {
		err = errors.New(clip(strings.NewReplacer(jsonRoot+"#", "#", jsonBase, "", "\n", " ").Replace(err.Error()), 1000))
	}
	return repaired, err
}

// clip shortens a text in the middle, because a reason usually comes last.
func clip(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit/2]+"..."+s[len(s)-limit/2:], "")
}

func (l *jsonLoader) compile(d *document) (*jsonSchema, error) {
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(l)
	c.UseRegexpEngine(l.pattern)
	resource, err := l.admit(jsonRoot, d)
	if err == nil {
		err = c.AddResource(jsonRoot, resource)
	}
	if err != nil {
		return nil, err
	}
	s := &jsonSchema{document: d}
	if s.root, err = c.Compile(jsonRoot); err != nil {
		return nil, err
	}
	for i := 0; i < len(l.anchors); i++ { // Compiling can load another reference and extend the list.
		if anchored, err := c.Compile(l.anchors[i]); err == nil { // An anchor in a default or an example is no schema.
			s.anchored = append(s.anchored, anchored)
		}
	}
	// These patterns get only the size that the others leave, so that they cannot make a stored schema invalid.
	for _, source := range slices.Sorted(maps.Keys(l.patterns)) {
		p := l.patterns[source]
		if p.re == nil {
			l.size += p.compileLookarounds(maxPatternSize - l.size)
		}
		if p.re == nil {
			s.unsupported = source
		}
		s.hasSpaceClass = s.hasSpaceClass || strings.Contains(source, `\s`) || strings.Contains(source, `\S`)
	}
	s.patternSize = l.size
	*l = jsonLoader{} // The compiled schema retains l.pattern.
	return s, nil
}

// Load returns the reference whose name is the URL, or else the one with the longest name that the URL ends with. A
// name is usually the text of a $ref, which the library has resolved against the $id around it.
func (l *jsonLoader) Load(location string) (any, error) {
	target, err := url.Parse(location)
	if err != nil {
		return nil, err
	}
	best, bestLength := -1, 0
	for i, name := range l.names {
		u, err := url.Parse(name)
		if err != nil {
			continue
		}
		tail := new(url.URL{Path: "/"}).ResolveReference(u)
		matches := name == location || tail.String() == location || !u.IsAbs() && strings.HasSuffix(target.Path, tail.Path)
		if matches && len(tail.String()) > bestLength {
			best, bestLength = i, len(tail.String())
		}
	}
	if best < 0 {
		return nil, errors.New("files and URLs are never opened: register the schema, and add a reference with this name; " +
			`if the schema refers to itself, write the $ref as "#/...", or set its $id to this URL`)
	}
	text := documentReader(l.references[best].Text)
	return l.admit(location, text.value())
}

func (l *jsonLoader) admit(location string, d *document) (any, error) {
	if err := l.scan(d, location+"#"); err != nil {
		return nil, err
	}
	resource := d.generic()
	if l.repair != nil {
		l.repair(location, resource)
	}
	return resource, nil
}

func (l *jsonLoader) scan(d *document, location string) error {
	const maxLocationBytes, maxAnchors = 4096, 100
	if d.kind == jsonObject || d.kind == jsonBoolean {
		l.subschemas++
	}
	if d.get("$dynamicAnchor") != nil || d.get("$recursiveAnchor") != nil {
		l.anchors = append(l.anchors, location)
	}
	switch {
	case l.subschemas > maxSubschemas:
		return fmt.Errorf("the schema has more than %d objects and booleans with its references", maxSubschemas)
	case len(location) > maxLocationBytes:
		return fmt.Errorf("a path in the schema is longer than %d bytes", maxLocationBytes)
	case len(l.anchors) > maxAnchors:
		return fmt.Errorf("the schema has more than %d dynamic anchors", maxAnchors)
	}
	for i, item := range d.items {
		if err := l.scan(item, location+"/"+strconv.Itoa(i)); err != nil {
			return err
		}
	}
	for _, m := range d.members {
		token := strings.ReplaceAll(strings.ReplaceAll(m.name, "~", "~0"), "/", "~1")
		if err := l.scan(m.value, location+"/"+url.PathEscape(token)); err != nil {
			return err
		}
	}
	return nil
}

// jsonPattern is a regular expression of a schema. A schema may use features that RE2 lacks, such as backreferences.
// It can then be registered and compared, but a value that reaches the pattern cannot be validated.
type jsonPattern struct {
	source     string
	re         interface{ MatchString(string) bool } // nil if the pattern cannot be evaluated
	size       int
	wideSpaces bool
}

// translated returns the pattern in RE2's syntax.
func (p *jsonPattern) translated() string {
	if p.wideSpaces {
		return widenSpaces(translatePattern(p.source))
	}
	return translatePattern(p.source)
}

// compileLookarounds compiles a pattern that RE2 has rejected, if it needs only lookaround and fits the limit. It
// returns the size that it has used.
func (p *jsonPattern) compileLookarounds(limit int) int {
	tree, lookarounds := parseLookarounds(p.translated())
	if tree == nil {
		return 0
	}

	size, runes := patternSize(tree)
	size += lookarounds * lookaroundSize
	used := size + runes/16
	re := &lookaroundRegexp{}
	if used > limit || re.add(tree, lookaroundKind{}) != nil {
		return 0
	}

	p.re = re
	p.size = size
	return used
}

func (p *jsonPattern) hasLookaround() bool {
	_, ok := p.re.(*lookaroundRegexp)
	return ok
}

// steps returns the cost of matching a text, for a meter.
func (p *jsonPattern) steps(text string) int {
	if p.hasLookaround() { // It sets up every part, also for an empty text.
		return 1 + p.size*(len(text)+4)/256
	}
	return 1 + p.size*len(text)/256
}

// String returns the pattern as the schema has it.
func (p *jsonPattern) String() string { return p.source }

// MatchString reports whether s contains a match.
func (p *jsonPattern) MatchString(s string) bool { return p.re != nil && p.re.MatchString(s) }

// pattern compiles a regular expression. After the schema is compiled, the library calls it for values with the
// format "regex"; it then only checks the syntax, and changes nothing.
func (l *jsonLoader) pattern(source string) (jsonschema.Regexp, error) {
	const maxPatternBytes = 16 << 10
	if p := l.patterns[source]; p != nil {
		return p, nil
	}
	if len(source) > maxPatternBytes {
		return nil, errors.New("a pattern is longer than 16 KiB")
	}
	p := &jsonPattern{source: source, wideSpaces: l.wideSpaces}
	translated := p.translated()
	tree, err := syntax.Parse(translated, syntax.Perl)
	if err == nil && l.patterns != nil {
		var runes int
		p.size, runes = patternSize(tree)
		if l.size += p.size + runes/16; l.size > maxPatternSize {
			return nil, errors.New("the patterns of the schema are too large: use maxLength in place of large repeat counts")
		}
		var re *regexp.Regexp
		if re, err = compileRE2(withFewCaptures(translated, tree), p.size, runes); err == nil {
			p.re = re
		}
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		switch e.Code {
		case syntax.ErrInvalidPerlOp, syntax.ErrInvalidNamedCapture, syntax.ErrInvalidEscape, syntax.ErrInvalidRepeatSize, syntax.ErrInvalidCharRange:
			err = nil
		case syntax.ErrInvalidRepeatOp:
			if strings.HasSuffix(e.Expr, "+") { // Java's possessive quantifier
				err = nil
			}
		}
	}
	if err != nil {
		return nil, err
	}
	if l.patterns != nil {
		l.patterns[source] = p
	}
	return p, nil
}

// withFewCaptures returns a pattern without its captures if it has many, and then modifies its tree. Each of RE2's threads has
// a slot for every capture, so a match would take memory that is quadratic in the size of the pattern.
func withFewCaptures(pattern string, tree *syntax.Regexp) string {
	const few = 16
	if tree.MaxCap() <= few {
		return pattern
	}

	var strip func(*syntax.Regexp)
	strip = func(node *syntax.Regexp) {
		if node.Op == syntax.OpCapture {
			node.Op = syntax.OpConcat
		}
		for _, sub := range node.Sub {
			strip(sub)
		}
	}
	strip(tree)
	return tree.String()
}

// translatePattern rewrites ECMAScript's \uXXXX as RE2's \x{XXXX}.
func translatePattern(source string) string {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(source, `\`)
		if !found || rest == "" {
			return out.String() + source
		}
		if len(rest) >= 5 && rest[0] == 'u' && strings.Trim(rest[1:5], "0123456789abcdefABCDEF") == "" {
			out.WriteString(before + `\x{` + rest[1:5] + "}")
			source = rest[5:]
		} else {
			out.WriteString(before + `\` + rest[:1])
			source = rest[1:]
		}
	}
}

// patternSize estimates the instructions of the compiled expression, and counts the runes in its classes.
func patternSize(re *syntax.Regexp) (size, runes int) {
	size, runes = 1, len(re.Rune)
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		s, r := patternSize(sub)
		size, runes = size+s, runes+r
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size, runes
}
