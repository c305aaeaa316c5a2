package selector

import (
	"bytes"
	"strings"
)

// truth is a value of three-valued logic. The order makes AND the least, OR the greatest.
type truth int8

const (
	no truth = iota
	unknown
	yes
)

func is(b bool) truth {
	if b {
		return yes
	}
	return no
}

// test is a compiled expression.
type test func(m *Matcher) truth

// expression is a node of the parsed filter.
type expression interface {
	compile() test
	// String spells it with the least parentheses.
	String() string
}

// joined is AND or OR.
type joined struct {
	or  bool
	all []expression
}

func (e *joined) compile() test {
	tests := make([]test, len(e.all))
	for i, x := range e.all {
		tests[i] = x.compile()
	}
	if e.or {
		return func(m *Matcher) truth {
			sum := no
			for _, t := range tests {
				if sum = max(sum, t(m)); sum == yes {
					break
				}
			}
			return sum
		}
	}
	return func(m *Matcher) truth {
		sum := yes
		for _, t := range tests {
			if sum = min(sum, t(m)); sum == no {
				break
			}
		}
		return sum
	}
}

// String spells the parts with their keyword between them.
func (e *joined) String() string {
	parts := make([]string, len(e.all))
	for i, x := range e.all {
		parts[i] = x.String()
		if _, ok := x.(*joined); ok { // of the other kind, or in parentheses as it was
			parts[i] = "(" + parts[i] + ")"
		}
	}
	return strings.Join(parts, " "+e.word()+" ")
}

func (e *joined) word() string {
	if e.or {
		return "OR"
	}
	return "AND"
}

type negated struct{ x expression }

func (e *negated) compile() test {
	t := e.x.compile()
	return func(m *Matcher) truth { return yes - t(m) }
}

// String spells NOT before the expression.
func (e *negated) String() string {
	if _, ok := e.x.(*joined); ok {
		return "NOT (" + e.x.String() + ")"
	}
	return "NOT " + e.x.String()
}

type comparison struct {
	a  operand
	op string
	b  operand
}

// accept tells which results of order an operator takes, and what it says of values that differ
// without an order.
var accept = map[string]struct {
	below, same, above bool
	differ             truth
}{
	"=": {same: true, differ: no}, "<>": {below: true, above: true, differ: yes},
	"<": {below: true, differ: unknown}, "<=": {below: true, same: true, differ: unknown},
	">": {above: true, differ: unknown}, ">=": {above: true, same: true, differ: unknown},
}

func (e *comparison) compile() test {
	if t := e.equality(); t != nil {
		return t
	}
	ok, a, b := accept[e.op], e.a, e.b
	return func(m *Matcher) truth {
		c, known, differ := m.order(a.load(m), b.load(m))
		switch {
		case differ:
			return ok.differ
		case !known:
			return unknown
		}
		return is(c < 0 && ok.below || c == 0 && ok.same || c > 0 && ok.above)
	}
}

// equality is the short way of the commonest filter: a field of the record and a text.
func (e *comparison) equality() test {
	t, ok := e.b.(*quotedText)
	if !ok || e.op != "=" {
		return nil
	}
	want := t.b
	equal := func(b []byte) truth {
		if b == nil {
			return unknown
		}
		return is(bytes.Equal(b, want))
	}
	if f, ok := e.a.(*headerField); ok {
		return func(m *Matcher) truth { return equal(m.header(f)) }
	}
	switch e.a {
	case keyField:
		return func(m *Matcher) truth { return equal(m.record.Key) }
	case valueField:
		return func(m *Matcher) truth { return equal(m.record.Value) }
	}
	return nil
}

// String spells the comparison.
func (e *comparison) String() string { return e.a.String() + " " + e.op + " " + e.b.String() }

type between struct{ x, low, high operand }

func (e *between) compile() test {
	x, low, high := e.x, e.low, e.high
	side := func(m *Matcher, v, bound value, beyond int) truth {
		c, known, _ := m.order(v, bound)
		if !known {
			return unknown
		}
		return is(c != beyond)
	}
	return func(m *Matcher) truth {
		v := x.load(m)
		return min(side(m, v, low.load(m), -1), side(m, v, high.load(m), 1))
	}
}

// String spells BETWEEN with its bounds.
func (e *between) String() string {
	return e.x.String() + " BETWEEN " + e.low.String() + " AND " + e.high.String()
}

type in struct {
	x    operand
	list []operand
}

func (e *in) compile() test {
	x := e.x
	texts := make(map[string]struct{}, len(e.list))
	var literals literalSet
	var others []operand
	for _, item := range e.list {
		t, ok := item.(*quotedText)
		if !ok || t.literal != nil && t.literal.as[instant].typ == instant {
			others = append(others, item)
			continue
		}
		if texts[string(t.b)] = struct{}{}; t.literal != nil {
			literals.add(t.literal)
		}
	}
	return func(m *Matcher) truth {
		v := x.load(m)
		if v.form <= failed {
			return unknown
		}
		if _, ok := texts[string(v.b)]; ok {
			return yes
		}
		if v.typ != Untyped && !m.former && literals.has(&v) {
			m.revised = true
			return yes
		}
		sum := no
		for _, item := range others {
			switch c, known, differ := m.order(v, item.load(m)); {
			case known && c == 0:
				return yes
			case !known && !differ:
				sum = unknown
			}
		}
		return sum
	}
}

// String spells the list.
func (e *in) String() string {
	items := make([]string, len(e.list))
	for i, item := range e.list {
		items[i] = item.String()
	}
	return e.x.String() + " IN (" + strings.Join(items, ", ") + ")"
}

type like struct {
	x        operand
	pattern  string
	escape   rune // -1: none
	compiled pattern
}

func (e *like) compile() test {
	x, p := e.x, &e.compiled
	return func(m *Matcher) truth {
		v := x.load(m)
		if v.form <= failed {
			return unknown
		}
		return is(p.match(v.b))
	}
}

// String spells the pattern.
func (e *like) String() string {
	s := e.x.String() + " LIKE " + quote(e.pattern)
	if e.escape >= 0 {
		s += " ESCAPE " + quote(string(e.escape))
	}
	return s
}

type isNull struct {
	x   operand
	not bool
}

func (e *isNull) compile() test {
	x, not := e.x, e.not
	return func(m *Matcher) truth {
		v := x.load(m)
		if v.form == failed {
			return unknown
		}
		return is((v.form == absent) != not)
	}
}

// String spells IS NULL.
func (e *isNull) String() string {
	if e.not {
		return e.x.String() + " IS NOT NULL"
	}
	return e.x.String() + " IS NULL"
}
