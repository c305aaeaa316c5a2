package selector

// slots numbers the distinct header names, or JSON paths, of a filter.
type slots map[string]int

func (s slots) of(name string) int {
	n, ok := s[name]
	if !ok {
		n = len(s)
		s[name] = n
	}
	return n
}

// extracted holds the fields of the current record that take a pass over it to find, so that a filter pays for
// each once, however often it names the field.
type extracted struct {
	headers     [][]byte // by slot
	headersRead bool
	paths       []pathValue // by slot
}

type pathValue struct {
	value
	read bool
}

func (e *extracted) reset() {
	if e.headersRead {
		clear(e.headers)
		e.headersRead = false
	}
	clear(e.paths)
}

// fewHeaders is the number of headers up to which searching them again is faster than caching their values.
const fewHeaders = 16

// header returns the value of the record's last header with the field's name.
func (m *Matcher) header(f *headerField) (last []byte) {
	if m.record.HeaderCount() <= fewHeaders {
		for v := range m.record.HeaderValues(f.name) {
			last = v
		}
		return last
	}
	if !m.fields.headersRead {
		m.fields.headersRead = true
		for key, v := range m.record.AllHeaders() {
			if slot, ok := m.filter.headers[string(key)]; ok {
				m.fields.headers[slot] = v
			}
		}
	}
	return m.fields.headers[f.slot]
}
