package selector

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// The bounds of a filter's text.
const (
	// MaxText is the length of the longest filter, in bytes.
	MaxText = 4 << 10
	// MaxDepth is how deep parentheses and NOT may stand in each other.
	MaxDepth = 32
)

type parser struct {
	lexer
	tok   token // the next one
	depth int

	headers, paths slots
	schemaFields   []*schemaField
	reads          Reads
}

func (p *parser) parse() (expression, error) {
	if len(p.src) > MaxText {
		return nil, &Error{Column: 1, Expected: fmt.Sprintf("at most %d bytes", MaxText), Found: fmt.Sprint(len(p.src))}
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	e, err := p.or()
	if err == nil && p.tok.kind != end {
		err = p.expected("AND, OR or the end")
	}
	return e, err
}

func (p *parser) advance() (err error) {
	p.tok, err = p.next()
	return err
}

func (p *parser) expected(what string) error { return p.fail(p.tok.at, what, p.tok.String()) }

// is reports whether the next token is a keyword, in lower case, or a symbol.
func (p *parser) is(s string) bool {
	return (p.tok.kind == word || p.tok.kind == symbol) && p.tok.s == s
}

// skip goes over the next token if it is s.
func (p *parser) skip(s string) (bool, error) {
	if !p.is(s) {
		return false, nil
	}
	return true, p.advance()
}

// need goes over s, which must be next.
func (p *parser) need(s, what string) error {
	if !p.is(s) {
		return p.expected(what)
	}
	return p.advance()
}

// chain reads expressions that are joined by one keyword.
func (p *parser) chain(join string, one func() (expression, error)) (expression, error) {
	var all []expression
	for {
		e, err := one()
		if err != nil {
			return nil, err
		}
		all = append(all, e)
		if more, err := p.skip(join); err != nil {
			return nil, err
		} else if !more {
			break
		}
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return &joined{or: join == "or", all: all}, nil
}

func (p *parser) or() (expression, error)  { return p.chain("or", p.and) }
func (p *parser) and() (expression, error) { return p.chain("and", p.not) }

func (p *parser) not() (expression, error) {
	if !p.is("not") && !p.is("(") {
		return p.predicate()
	}
	if p.depth++; p.depth > MaxDepth {
		return nil, p.fail(p.tok.at, fmt.Sprintf("at most %d levels of parentheses and NOT", MaxDepth), "one more")
	}
	defer func() { p.depth-- }()
	opened := p.tok.at
	if ok, err := p.skip("not"); err != nil {
		return nil, err
	} else if ok {
		e, err := p.not()
		return &negated{e}, err
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	e, err := p.or()
	if err != nil {
		return nil, err
	}
	column := utf8.RuneCountInString(p.src[:opened]) + 1
	return e, p.need(")", fmt.Sprintf("AND, OR or a closing parenthesis for the one at column %d", column))
}

// predicate reads a comparison, or one of BETWEEN, IN, LIKE and IS NULL.
func (p *parser) predicate() (expression, error) {
	left, err := p.operand("a field, a value, NOT or a parenthesis")
	if err != nil {
		return nil, err
	}
	for _, op := range [...]string{"=", "<>", "<=", ">=", "<", ">"} {
		if ok, err := p.skip(op); err != nil {
			return nil, err
		} else if ok {
			right, err := p.against(left)
			return &comparison{left, op, right}, err
		}
	}
	if ok, err := p.skip("is"); err != nil {
		return nil, err
	} else if ok {
		not, err := p.skip("not")
		if err != nil {
			return nil, err
		}
		return &isNull{left, not}, p.need("null", "NULL")
	}
	not, err := p.skip("not")
	if err != nil {
		return nil, err
	}
	e, err := p.membership(left)
	if not {
		e = &negated{e}
	}
	return e, err
}

// membership reads BETWEEN, IN and LIKE.
func (p *parser) membership(left operand) (expression, error) {
	switch word := p.tok; {
	case p.is("between"):
		if err := p.advance(); err != nil {
			return nil, err
		}
		low, err := p.against(left)
		if err != nil {
			return nil, err
		}
		if err := p.need("and", "AND and the upper bound of BETWEEN"); err != nil {
			return nil, err
		}
		high, err := p.against(left)
		return &between{left, low, high}, err
	case p.is("in"):
		if err := p.advance(); err != nil {
			return nil, err
		}
		return p.in(left)
	case p.is("like"):
		if left.numeric() {
			return nil, p.fail(word.at, "a numeric comparison, because "+left.String()+" has that type", "LIKE")
		}
		if err := p.advance(); err != nil {
			return nil, err
		}
		noteComparison(left, likePattern{})
		return p.like(left)
	}
	return nil, p.expected("=, <>, <, >, <=, >=, BETWEEN, IN, LIKE or IS after " + left.String())
}

func (p *parser) in(left operand) (expression, error) {
	if err := p.need("(", "a list in parentheses after IN"); err != nil {
		return nil, err
	}
	e := &in{x: left}
	for {
		item, err := p.against(left)
		if err != nil {
			return nil, err
		}
		e.list = append(e.list, item)
		if more, err := p.skip(","); err != nil {
			return nil, err
		} else if !more {
			return e, p.need(")", "a comma or a closing parenthesis")
		}
	}
}

func (p *parser) like(left operand) (expression, error) {
	e := &like{x: left, pattern: p.tok.s, escape: -1}
	at := p.tok.at
	if p.tok.kind != text {
		return nil, p.expected("a pattern in single quotes, such as 'eu-%'")
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	if ok, err := p.skip("escape"); err != nil {
		return nil, err
	} else if ok {
		if p.tok.kind != text || utf8.RuneCountInString(p.tok.s) != 1 {
			return nil, p.expected("one character in single quotes")
		}
		e.escape, _ = utf8.DecodeRuneInString(p.tok.s)
		if err := p.advance(); err != nil {
			return nil, err
		}
	}
	var expected string
	if e.compiled, expected = parsePattern(e.pattern, e.escape); expected != "" {
		return nil, p.fail(at, expected, "the pattern '"+shortened(e.pattern)+"'")
	}
	return e, nil
}

// against reads the operand that left is compared with.
func (p *parser) against(left operand) (operand, error) {
	at := p.tok
	right, err := p.operand("a value or a field")
	if err != nil {
		return nil, err
	}
	noteComparison(left, right)
	noteComparison(right, left)
	quoted, isText := right.(*quotedText)
	if f, ok := left.(plainField); ok && f == timestampField && isText {
		return p.time(at, quoted)
	}
	if left.numeric() && isText {
		return nil, p.fail(at.at, "a number, because "+left.String()+" has that type", at.String())
	}
	if _, leftIsText := left.(*quotedText); leftIsText && right.numeric() {
		return nil, p.fail(at.at, "a string, because "+left.String()+" has that type", at.String())
	}
	return right, nil
}

// fields are those without an argument.
var fields = map[string]plainField{
	"key": keyField, "value": valueField, "timestamp": timestampField, "partition": partitionField, "offset": offsetField,
}

func (p *parser) operand(what string) (operand, error) {
	t := p.tok
	if t.kind == word {
		p.reads.note(t.s)
	}
	switch {
	case t.kind == text:
		return &quotedText{b: []byte(t.s)}, p.advance()
	case t.kind == number || p.is("-") || p.is("+"):
		return p.signed()
	case p.is("true") || p.is("false"):
		return &quotedText{b: []byte(t.s)}, p.advance()
	case p.is("null"):
		return nil, p.fail(t.at, what+"; use IS NULL to test for a missing value", "NULL")
	case p.is("header") || p.is("json") || p.is(schemaJSON) || p.is(fieldFunction) || p.is(keyFieldFunction):
		return p.argument(t.s)
	case t.kind == word:
		if f, ok := fields[t.s]; ok {
			return f, p.advance()
		}
		return nil, p.fail(t.at, what+"; the fields are key, value, header('name'), json('$.path'), field('$.path'), "+
			"timestamp, partition and offset, and strings need single quotes", p.src[t.at:t.at+len(t.s)])
	}
	return nil, p.expected(what)
}

func (p *parser) signed() (operand, error) {
	sign := ""
	if p.tok.kind == symbol {
		sign = p.tok.s
		if err := p.advance(); err != nil {
			return nil, err
		}
		if p.tok.kind != number {
			return nil, p.expected("a number after " + sign)
		}
	}
	n, _ := parseNumber([]byte(sign + p.tok.s))
	return &numberValue{[]byte(strings.TrimPrefix(sign, "+") + p.tok.s), n}, p.advance()
}

// argument reads header('name') and json('$.path').
func (p *parser) argument(function string) (operand, error) {
	what := "a header name in parentheses, such as header('region')"
	if function != "header" {
		what = "a path in parentheses, such as " + function + "('$.order.id')"
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	if err := p.need("(", what); err != nil {
		return nil, err
	}
	t := p.tok
	if t.kind != text {
		return nil, p.expected(what)
	}
	var o operand
	if function == "header" {
		o = &headerField{t.s, p.headers.of(t.s)}
	} else {
		steps, at, expected := parsePath(t.s)
		if expected != "" {
			return nil, p.fail(t.at, fmt.Sprintf("%s at character %d of the path", expected, utf8.RuneCountInString(t.s[:at])+1), t.String())
		}
		slot := p.paths.of(function + t.s)
		o = &jsonField{t.s, steps, slot, function}
		if function == fieldFunction || function == keyFieldFunction {
			field := &schemaField{path: newFieldPath(t.s, steps, function == keyFieldFunction), slot: slot}
			o, p.schemaFields = field, append(p.schemaFields, field)
		}
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	return o, p.need(")", "a closing parenthesis after the argument of "+function)
}
