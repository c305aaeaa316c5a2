package format

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonWriter describes the values that a writer can produce: those that have one of the types and satisfy all parts.
// Ignoring a keyword of a part only adds values, so it never makes an incompatible pair look compatible.
type jsonWriter struct {
	types jsonTypes
	parts []jsonPart
	// branch is the index of the last union branch that was chosen. The reader's branch usually has the same index.
	branch int
}

type jsonPart struct {
	*jsonschema.Schema
	// The flags are set once a branch of the union has become a part.
	anyOfChosen, oneOfChosen bool
}

func anyValue() jsonWriter { return jsonWriter{types: typeAny} }

// onlyRef reports whether the draft of s ignores its other keywords.
func onlyRef(s *jsonschema.Schema) bool { return s.Ref != nil && s.DraftVersion < 2019 }

// and returns w restricted by the schemas, and by those that they include with $ref and allOf.
func (c *jsonCheck) and(w jsonWriter, schemas ...*jsonschema.Schema) jsonWriter {
	w.parts = slices.Clone(w.parts)
	followed := map[*jsonschema.Schema]bool{nil: true}
	for queue := slices.Clone(schemas); len(queue) > 0 && c.spend(1+len(w.parts)/16, 0); queue = queue[1:] {
		s := c.closed(queue[0])
		if followed[s] || slices.ContainsFunc(w.parts, func(p jsonPart) bool { return p.Schema == s }) {
			continue
		}
		if followed[s] = true; onlyRef(s) {
			queue = append(queue, s.Ref)
		} else if w.types &= jsonTypesOf(s); s.Bool == nil {
			w.parts = append(w.parts, jsonPart{Schema: s})
			queue = append(append(queue, s.Ref), s.AllOf...)
		}
	}
	return w
}

// cases splits w at its first union. It returns nil if there is none.
func (c *jsonCheck) cases(w jsonWriter) []jsonWriter {
	for i, p := range w.parts {
		var branches []*jsonschema.Schema
		switch {
		case len(p.AnyOf) > 0 && !p.anyOfChosen:
			branches, p.anyOfChosen = p.AnyOf, true
		case len(p.OneOf) > 0 && !p.oneOfChosen:
			branches, p.oneOfChosen = p.OneOf, true
		default:
			continue
		}
		w.parts = slices.Clone(w.parts)
		w.parts[i] = p
		var cases []jsonWriter
		for j, branch := range branches {
			if w.branch = j; c.spend(len(w.parts), 0) {
				cases = append(cases, c.and(w, branch))
			}
		}
		return cases
	}
	return nil
}

// key identifies w among the verdicts.
func (c *jsonCheck) key(w jsonWriter) string {
	key := []byte{byte(w.types)}
	for _, p := range w.parts {
		if c.numbers[p.Schema] == 0 {
			c.numbers[p.Schema] = uint64(len(c.numbers) + 1)
		}
		n := c.numbers[p.Schema] << 2
		if p.anyOfChosen {
			n |= 1
		}
		if p.oneOfChosen {
			n |= 2
		}
		key = binary.AppendUvarint(key, n)
	}
	return string(key)
}

// any reports whether a part satisfies f.
func (w jsonWriter) any(f func(*jsonschema.Schema) bool) bool {
	return slices.ContainsFunc(w.parts, func(p jsonPart) bool { return f(p.Schema) })
}

// values lists a superset of the writer's values, if there are few.
func (w jsonWriter) values() ([]any, bool) {
	for _, p := range w.parts {
		if p.Const != nil {
			return []any{*p.Const}, true
		}
		if p.Enum != nil {
			return p.Enum.Values, true
		}
	}
	return []any{nil, false, true}, w.types&^(typeNull|typeBoolean) == 0
}

// combines reports whether s applies other schemas to the same value.
func combines(s *jsonschema.Schema) bool {
	return s.Ref != nil || s.If != nil || s.DynamicRef != nil || s.RecursiveRef != nil ||
		len(s.AllOf)+len(s.AnyOf)+len(s.OneOf)+len(s.Dependencies)+len(s.DependentSchemas) > 0
}

// closed returns a schema that equals s and has additionalProperties in place of unevaluatedProperties. It returns s
// unless s combines only with allOf and $ref, so that the evaluated names are the same for every value.
func (c *jsonCheck) closed(s *jsonschema.Schema) *jsonschema.Schema {
	if s == nil || s.UnevaluatedProperties == nil || !combines(s) || c.flattened[s] != nil {
		return cmp.Or(c.flattened[s], s)
	}
	c.flattened[s] = s
	flat, open := *s, false
	flat.Properties, flat.PatternProperties = map[string]*jsonschema.Schema{}, map[jsonschema.Regexp]*jsonschema.Schema{}
	seen := map[*jsonschema.Schema]bool{nil: true}
	for queue := []*jsonschema.Schema{s}; len(queue) > 0; queue = queue[1:] {
		part := queue[0]
		if seen[part] {
			continue
		}
		seen[part], queue = true, append(append(queue, part.Ref), part.AllOf...)
		rest := *part
		if rest.Ref, rest.AllOf = nil, nil; combines(&rest) || onlyRef(part) || !c.spend(1+len(part.Properties)+len(part.PatternProperties), 0) {
			return s
		}
		open = open || part.AdditionalProperties != nil || part != s && part.UnevaluatedProperties != nil
		// Each part still applies through allOf or $ref, so it is enough to name one schema of a property here.
		for name, property := range part.Properties {
			flat.Properties[name] = cmp.Or(flat.Properties[name], property)
		}
		for pattern, property := range part.PatternProperties {
			flat.PatternProperties[pattern] = cmp.Or(flat.PatternProperties[pattern], property)
		}
	}
	if flat.UnevaluatedProperties, flat.AdditionalProperties = nil, s.UnevaluatedProperties; open { // A part evaluates all names.
		flat.Properties, flat.PatternProperties, flat.AdditionalProperties = s.Properties, s.PatternProperties, s.AdditionalProperties
	}
	c.flattened[s] = &flat
	return &flat
}

// otherProperties returns the schema of the properties that s neither names nor matches, or nil if they are free.
func otherProperties(s *jsonschema.Schema) *jsonschema.Schema {
	if s.AdditionalProperties == nil && !combines(s) {
		return s.UnevaluatedProperties
	}
	return schemaOrBool(s.AdditionalProperties)
}

// propertySchemas returns the schemas that s applies to a property, and whether s names or matches the property.
func (c *jsonCheck) propertySchemas(s *jsonschema.Schema, name string) (schemas []*jsonschema.Schema, declared bool) {
	c.spend(1, 0)
	if p := s.Properties[name]; p != nil {
		schemas = append(schemas, p)
	}
	for _, pattern := range sortedPatterns(s) {
		steps, ignored := 1, false
		if p, ok := pattern.(*jsonPattern); ok {
			// A match adds a rule that the check may fail to prove, and so would reject versions that release 0.6 accepts.
			if ignored = p.hasLookaround(); !ignored {
				steps = p.steps(name)
			}
		}
		if c.spend(steps, 0) && !ignored && pattern.MatchString(name) {
			schemas = append(schemas, s.PatternProperties[pattern])
		}
	}
	if other := otherProperties(s); schemas == nil && other != nil {
		return []*jsonschema.Schema{other}, false
	}
	return schemas, schemas != nil
}

// property returns the values of a property, and whether a part names or matches it.
func (c *jsonCheck) property(w jsonWriter, name string) (values jsonWriter, declared bool) {
	var all []*jsonschema.Schema
	for _, p := range w.parts {
		schemas, d := c.propertySchemas(p.Schema, name)
		all, declared = append(all, schemas...), declared || d
	}
	return c.and(anyValue(), all...), declared
}
