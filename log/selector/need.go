package selector

// Need is what every match has: one of the values, byte by byte, in a header of that name, or as its key.
type Need struct {
	Header string // "": the key
	Values [][]byte
	// Field, such as "field:$.id", replaces Header. A number then stands for all its spellings (IndexNumber).
	Field string
}

// Needs gives what an index can look up: comparisons of the key or a header with texts that no match can do
// without. Others of the same name may stand before the last header, which the filter looks at.
func (f *Filter) Needs() []Need {
	all := []expression{f.tree}
	if j, ok := f.tree.(*joined); ok && !j.or {
		all = j.all
	}
	var needs []Need
	for _, e := range all {
		var field operand
		var values []operand
		switch e := e.(type) {
		case *comparison:
			field, values = e.a, []operand{e.b}
			if _, text := e.a.(*quotedText); text {
				field, values = e.b, []operand{e.a}
			}
			if e.op != "=" {
				continue
			}
		case *in:
			field, values = e.x, e.list
		}
		if n, ok := need(field, values); ok {
			needs = append(needs, n)
		}
	}
	return needs
}

func need(field operand, values []operand) (n Need, ok bool) {
	if f, inSchema := field.(*schemaField); inSchema {
		return fieldNeed(f, values)
	}
	if h, header := field.(*headerField); header && h.name != "" {
		n.Header = h.name
	} else if field != operand(keyField) {
		return n, false
	}
	for _, v := range values {
		t, text := v.(*quotedText)
		if !text {
			return n, false
		}
		n.Values = append(n.Values, t.b)
	}
	return n, true
}

// IndexKey returns the entry of index.keys that serves the need.
func (n Need) IndexKey() string {
	switch {
	case n.Field != "":
		return n.Field
	case n.Header != "":
		return "header:" + n.Header
	}
	return "key"
}
