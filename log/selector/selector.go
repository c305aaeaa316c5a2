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
}

// Compile reads a filter. The error is an *Error: it names the column and what was expected there.
func Compile(source string) (*Filter, error) {
	headers, paths := slots{}, slots{}
	tree, err := parse(source, headers, paths)
	if err != nil {
		return nil, err
	}
	return &Filter{source: source, tree: tree, test: tree.compile(), headers: headers, paths: paths}, nil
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
	// Errors counts the records of which a part could not be evaluated: a value that is no JSON.
	Errors int64

	filter    *Filter
	fields    extracted
	partition int32
	record    *batch.Record
	bad       bool
}

// Matcher makes one for a partition.
func (f *Filter) Matcher(partition int32) *Matcher {
	fields := extracted{headers: make([][]byte, len(f.headers)), paths: make([]pathValue, len(f.paths))}
	return &Matcher{filter: f, fields: fields, partition: partition}
}

// Match reports whether the filter is true for a record: neither false nor unknown. It keeps nothing
// of it.
func (m *Matcher) Match(r *batch.Record) bool {
	m.record, m.bad = r, false
	t := m.filter.test(m)
	m.fields.reset()
	m.record = nil
	if m.bad {
		m.Errors++
	}
	return t == yes
}
