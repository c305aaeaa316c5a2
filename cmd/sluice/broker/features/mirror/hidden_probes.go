package mirror

import (
	"regexp/syntax"
	"slices"
)

const (
	// probeSuffix stands for the end of a name that no ACL has foreseen.
	probeSuffix = "sluice-mirror-probe"
	// maxBranches bounds the alternatives that are followed further.
	maxBranches = 64
)

// probes returns a topic name for each alternative of a pattern. A login that may describe them all can see every match.
func probes(pattern string) []string {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return []string{probeSuffix}
	}

	b := branches{literal: []string{""}}.then(parsed)
	names := slices.DeleteFunc(b.literal, func(name string) bool { return name == "" })
	for _, prefix := range b.prefixes {
		names = append(names, prefix+probeSuffix)
	}
	return names
}

// branches has the texts that the start of a pattern matches. Example: ^(a|bc.*) has the literal a and the prefix bc.
type branches struct{ literal, prefixes []string }

// then returns the branches after a further expression.
func (b branches) then(re *syntax.Regexp) branches {
	unforeseen := branches{prefixes: slices.Concat(b.prefixes, b.literal)}
	if len(b.literal) > maxBranches {
		return unforeseen
	}

	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpBeginText, syntax.OpEndText, syntax.OpBeginLine, syntax.OpEndLine:
		return b
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase == 0 {
			return b.thenOneOf(string(re.Rune))
		}
	case syntax.OpCharClass: // The parser turns a|b into one.
		if letters := fewLetters(re.Rune); letters != nil {
			return b.thenOneOf(letters...)
		}
	case syntax.OpCapture, syntax.OpConcat:
		for _, part := range re.Sub {
			b = b.then(part)
		}
		return b
	case syntax.OpAlternate:
		all := branches{prefixes: b.prefixes}
		for _, alternative := range re.Sub {
			one := branches{literal: b.literal}.then(alternative)
			all = branches{literal: slices.Concat(all.literal, one.literal), prefixes: slices.Concat(all.prefixes, one.prefixes)}
		}
		return all
	default:
	}
	return unforeseen
}

func (b branches) thenOneOf(texts ...string) branches {
	next := branches{prefixes: b.prefixes}
	for _, start := range b.literal {
		for _, text := range texts {
			next.literal = append(next.literal, start+text)
		}
	}
	return next
}

// fewLetters returns the characters of a class, or nil if it has many.
func fewLetters(ranges []rune) (letters []string) {
	const most = 8
	for bounds := range slices.Chunk(ranges, 2) {
		for c := bounds[0]; c <= bounds[1]; c++ {
			if len(letters) == most {
				return nil
			}
			letters = append(letters, string(c))
		}
	}
	return letters
}
