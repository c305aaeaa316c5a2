package consumer

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// maxRegexSize bounds a regular expression after its repetitions are expanded, and with it the cost of a match.
const maxRegexSize = 50_000

// resolvedRegex holds the topics that match a regular expression.
type resolvedRegex struct {
	topics  []string // sorted
	version int64    // of the metadata; -1 after replay
}

// compileRegex compiles an RE2 expression that must match a whole topic name.
func compileRegex(expression string) (*regexp.Regexp, error) {
	if len(expression) > wire.MaxString {
		return nil, fmt.Errorf("it is longer than %d bytes", wire.MaxString)
	}
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if expandedSize(tree) > maxRegexSize {
		return nil, fmt.Errorf("it expands to more than %d elements", maxRegexSize)
	}
	return regexp.Compile(`^(?:` + tree.String() + `)$`)
}

func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}

// resolveRegex matches an expression against the topics if the metadata has changed, and reports whether the result
// differs. ACLs are part of the metadata, so a change of permissions also takes effect here.
func (g *group) resolveRegex(expression string, mayDescribe func(topic string) bool) bool {
	topics, old := g.machine.env.Topics(), g.regexes[expression]
	if expression == "" || old != nil && old.version == topics.Version() {
		return false
	}
	if old == nil {
		old = &resolvedRegex{}
	}
	re, err := compileRegex(expression)
	if err != nil { // only an imported log can hold such an expression; its recorded result stays
		return false
	}
	next := &resolvedRegex{version: topics.Version()}
	for name := range topics.Names() {
		if re.MatchString(name) && (mayDescribe == nil || mayDescribe(name)) {
			next.topics = append(next.topics, name)
		}
	}
	g.setRegex(expression, next)
	if slices.Equal(next.topics, old.topics) {
		return false
	}
	g.Write(regexRecord, expression, next.encode(g.machine.env.Now.Wall))
	return true
}

// setRegex replaces the result for an expression; nil removes it.
func (g *group) setRegex(expression string, next *resolvedRegex) {
	if old := g.regexes[expression]; old != nil {
		g.Subscribe(-1, old.topics)
		delete(g.regexes, expression)
	}
	if next != nil {
		g.Subscribe(1, next.topics)
		g.regexes[expression] = next
	}
}

func (g *group) deleteUnusedRegexes() {
	for _, expression := range slices.Sorted(maps.Keys(g.regexes)) {
		if g.regexUsers[expression] == 0 {
			g.setRegex(expression, nil)
			g.Write(regexRecord, expression, nil)
		}
	}
}

// subscription returns the sorted topics that a member subscribes to by name or by expression.
func (g *group) subscription(mb *member) []string {
	resolved := g.regexes[mb.regex]
	switch {
	case resolved == nil:
		return mb.topics
	case len(mb.topics) == 0:
		return resolved.topics
	}
	return assign.SortedNames(slices.Concat(mb.topics, resolved.topics))
}
