package selector

// Reads lists the ways in which a filter reads the stored bytes of a record without their schema.
type Reads struct {
	Key        bool
	Value      bool // with value or json()
	SchemaJSON bool
	JSON       bool // with json()
}

// Reads returns the ways in which the filter reads stored bytes.
func (f *Filter) Reads() Reads { return f.reads }

// note records an operand by its first word.
func (r *Reads) note(word string) {
	r.Key = r.Key || word == "key"
	r.Value = r.Value || word == "value" || word == "json"
	r.JSON = r.JSON || word == "json"
	r.SchemaJSON = r.SchemaJSON || word == schemaJSON
}
