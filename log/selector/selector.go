package selector

import (
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Filter is a compiled text. It never changes.
type Filter struct {
	source string
	tree   expression
	test   test

	headers, paths slots
	schemaFields   []*schemaField
	reads          Reads
}

// Compile reads a filter. The error is an *Error: it names the column and what was expected there.
func Compile(source string) (*Filter, error) {
	p := &parser{lexer: lexer{src: source}, headers: slots{}, paths: slots{}}
	tree, err := p.parse()
	if err != nil {
		return nil, err
	}
	return &Filter{
		source: source, tree: tree, test: tree.compile(), headers: p.headers, paths: p.paths, schemaFields: p.schemaFields, reads: p.reads,
	}, nil
}

// String is the text that was compiled.
func (f *Filter) String() string { return f.source }

// Explain shows how the text was understood: a line for each comparison, those that belong together
// below the word that joins them.
func (f *Filter) Explain() string {
	var b strings.Builder
	explain(&b, f.tree, 0)
	return b.String()
}

func explain(b *strings.Builder, e expression, depth int) {
	b.WriteString(strings.Repeat("  ", depth))
	switch x := e.(type) {
	case *joined:
		b.WriteString(x.word() + "\n")
		for _, part := range x.all {
			explain(b, part, depth+1)
		}
		return
	case *negated:
		if _, ok := x.x.(*joined); ok {
			b.WriteString("NOT\n")
			explain(b, x.x, depth+1)
			return
		}
	}
	b.WriteString(e.String() + "\n")
}

// Matcher applies a filter to the records of one partition. It is for one goroutine at a time.
type Matcher struct {
	// Errors counts the records of which a part could not be evaluated: a value that is no JSON, or
	// does not follow its schema.
	Errors int64

	filter    *Filter
	fields    extracted
	partition int32
	record    *batch.Record
	comparer
	keepFormer bool

	readers    []FieldReader // by slot
	unresolved error         // of the current record
}

// KeepFormerMatches also accepts the records that match by the former rules, those of release 0.3. It is for a stored
// filter whose misses are deleted. Those rules round numbers to a float64 and times to a millisecond, and ignore
// FieldValue.Type.
func (m *Matcher) KeepFormerMatches() { m.keepFormer = true }

// Match reports whether the filter is true for a record: neither false nor unknown. It keeps nothing
// of it. A record that Decide cannot decide counts in Errors.
func (m *Matcher) Match(r *batch.Record) bool {
	matches, err := m.Decide(r)
	if err != nil {
		m.Errors++
	}
	return matches
}

// Decide is like Match, but fails with ErrUnknownSchema if the result depends on a schema that is not available (F5).
func (m *Matcher) Decide(r *batch.Record) (bool, error) {
	m.record, m.comparer, m.unresolved = r, comparer{}, nil
	t := m.filter.test(m)
	m.fields.reset()
	if m.keepFormer && m.revised && t != yes {
		m.former = true
		t = max(t, m.filter.test(m))
		m.fields.reset()
	}
	m.record = nil
	if t == unknown && m.unresolved != nil {
		return false, m.unresolved
	}
	if m.bad {
		m.Errors++
	}
	return t == yes, nil
}
