package format

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// lookaroundSize is what a lookaround adds to the size of a pattern, for its program and its table.
const lookaroundSize = 16

// lookaroundKind is one of the four ways to open a lookaround.
type lookaroundKind struct {
	opening string
	ahead   bool
	negated bool
}

// lookaroundGroups maps the name of the group that stands for a lookaround while RE2 parses it.
var lookaroundGroups = map[string]lookaroundKind{
	"sluice_ahead":      {opening: "(?=", ahead: true},
	"sluice_not_ahead":  {opening: "(?!", ahead: true, negated: true},
	"sluice_behind":     {opening: "(?<="},
	"sluice_not_behind": {opening: "(?<!", negated: true},
}

// lookaroundRegexp matches a pattern that RE2 rejects only because of its lookaheads and lookbehinds.
//
// Whether a lookaround holds depends only on the position in the text. One pass over the text finds all such positions,
// and the enclosing expression looks them up. Nothing backtracks, so a match takes at most size × length steps, like
// one of RE2, and the meter can charge it in advance. A backtracking library could only be stopped by a timeout.
type lookaroundRegexp struct {
	// parts has the lookarounds, inner ones first, and then the whole pattern. In a program, capture n is part n.
	parts []lookaroundPart
}

type lookaroundPart struct {
	lookaroundKind
	// program is reversed for a lookahead, whose pass starts at the end of the text.
	program *syntax.Prog
}

// parseLookarounds parses a pattern with its lookarounds as named groups. It returns nil if that does not suffice.
func parseLookarounds(pattern string) (tree *syntax.Regexp, lookarounds int) {
	var out strings.Builder
	inClass := false

	for pattern != "" {
		if name := lookaroundAt(pattern); name != "" && !inClass {
			out.WriteString("(?P<" + name + ">")
			pattern = pattern[len(lookaroundGroups[name].opening):]
			lookarounds++
			continue
		}

		length := 1
		switch pattern[0] {
		case '\\':
			length = min(2, len(pattern))
		case '[':
			inClass = true
		case ']':
			inClass = false
		}
		out.WriteString(pattern[:length])
		pattern = pattern[length:]
	}

	tree, err := syntax.Parse(out.String(), syntax.Perl)
	if err != nil {
		return nil, 0
	}

	groups := 0
	for _, name := range tree.CapNames() {
		if _, ok := lookaroundGroups[name]; ok {
			groups++
		}
	}
	if groups != lookarounds { // The parser took a replacement as text, as in \Q(?=\E, or the pattern uses a reserved name.
		return nil, 0
	}
	return tree, lookarounds
}

// lookaroundAt returns the group name of the lookaround that a pattern starts with, or "".
func lookaroundAt(pattern string) string {
	if !strings.HasPrefix(pattern, "(?") {
		return ""
	}
	for name, kind := range lookaroundGroups {
		if strings.HasPrefix(pattern, kind.opening) {
			return name
		}
	}
	return ""
}

// add compiles a tree of parseLookarounds, which it modifies, after the lookarounds in it.
func (r *lookaroundRegexp) add(tree *syntax.Regexp, kind lookaroundKind) error {
	if err := r.extract(tree, kind.ahead); err != nil {
		return err
	}

	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return err
	}
	r.parts = append(r.parts, lookaroundPart{lookaroundKind: kind, program: program})
	return nil
}

// extract replaces each lookaround by an empty capture with the number of its part, and removes all other captures.
func (r *lookaroundRegexp) extract(tree *syntax.Regexp, reverse bool) error {
	if kind, ok := lookaroundGroups[tree.Name]; ok {
		if err := r.add(tree.Sub[0], kind); err != nil {
			return err
		}
		*tree = syntax.Regexp{Op: syntax.OpCapture, Cap: len(r.parts) - 1, Sub: []*syntax.Regexp{{Op: syntax.OpEmptyMatch}}}
		return nil
	}

	switch {
	case tree.Op == syntax.OpCapture:
		tree.Op = syntax.OpConcat
	case tree.Op == syntax.OpConcat && reverse:
		slices.Reverse(tree.Sub)
	case tree.Op == syntax.OpLiteral && reverse:
		tree.Rune = slices.Clone(tree.Rune)
		slices.Reverse(tree.Rune)
	}

	for _, sub := range tree.Sub {
		if err := r.extract(sub, reverse); err != nil {
			return err
		}
	}
	return nil
}

// MatchString reports whether text contains a match.
func (r *lookaroundRegexp) MatchString(text string) bool {
	holds := make([]positionSet, len(r.parts))
	for i, part := range r.parts {
		pass := lookaroundPass{part: part, holds: holds[:i], text: text, visited: make([]int, len(part.program.Inst))}
		holds[i] = pass.run()
	}
	return slices.ContainsFunc(holds[len(holds)-1], func(bits byte) bool { return bits != 0 })
}
