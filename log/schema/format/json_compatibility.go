package format

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonCheck decides whether a reader accepts every value that a writer accepts. If it cannot show that, it reports an
// incompatibility. There are two exceptions: the Lenient policy, and oneOf, whose branches are assumed not to overlap.
type jsonCheck struct {
	*check
	policy                         Policy
	readerAnchored, writerAnchored []*jsonschema.Schema
	pairs                          verdicts[jsonPair]
	flattened                      map[*jsonschema.Schema]*jsonschema.Schema
	numbers                        map[*jsonschema.Schema]uint64
}

type jsonPair struct {
	reader *jsonschema.Schema
	writer string
}

func checkJSONSchema(c *check, reader, writer *jsonSchema, policy Policy) bool {
	j := &jsonCheck{
		check: c, policy: policy, readerAnchored: reader.anchored, writerAnchored: writer.anchored,
		pairs: verdicts[jsonPair]{check: c}, numbers: map[*jsonschema.Schema]uint64{},
		flattened: map[*jsonschema.Schema]*jsonschema.Schema{},
	}
	return j.accepts(reader.root, j.and(anyValue(), writer.root), nil)
}

func (c *jsonCheck) accepts(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	if r == nil || r.Bool != nil && *r.Bool || w.types == 0 {
		return true
	}
	c.spend(len(w.parts), 0)
	return c.pairs.decide(jsonPair{r, c.key(w)}, path, func() bool { return c.compare(r, w, path) })
}

// covers is accepts for one schema of the writer, without messages.
func (c *jsonCheck) covers(r, w *jsonschema.Schema, path *fieldPath) bool {
	return c.silently(func() bool { return c.accepts(r, c.and(anyValue(), w), path) })
}

func (c *jsonCheck) compare(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	if onlyRef(r) {
		return c.accepts(r.Ref, w, path)
	}
	r = c.closed(r)
	opaque := r.DynamicRef != nil || r.RecursiveRef != nil || r.UnevaluatedItems != nil || r.UnevaluatedProperties != nil && combines(r)
	if opaque || r.Not != nil || r.If != nil || len(r.AnyOf)+len(r.OneOf)+len(r.AllOf) > 0 {
		if w.any(func(p *jsonschema.Schema) bool { return c.equal(r, p) }) {
			return true
		}
	}
	if values, few := w.values(); few {
		return c.values(r, w, values, path)
	}
	if cases := c.cases(w); cases != nil {
		return all(cases, func(w jsonWriter) bool { return c.accepts(r, w, path) })
	}
	switch extra := w.types &^ jsonTypesOf(r); {
	case opaque:
		return c.fail(path, "keep this part of the schema unchanged, or use additionalProperties, items and $ref",
			"the %s schema uses an unevaluated or dynamic keyword, and such a schema is compatible only with an equal one", c.reader)
	case r.Bool != nil:
		return c.fail(path, c.loosen(), "the %s schema allows a value here, and the %s schema does not", c.writer, c.reader)
	case extra != 0:
		return c.fail(path, c.either("keep the old type, alone or in a list of types", "keep the old type, and add a property for the other one"),
			"the %s schema allows %s, and the %s schema only %s", c.writer, w.types, c.reader, jsonTypesOf(r))
	case r.Enum != nil || r.Const != nil:
		return c.narrower(path, "enum or const")
	}
	return !slices.Contains([]bool{
		c.accepts(r.Ref, w, path),
		all(r.AllOf, func(part *jsonschema.Schema) bool { return c.accepts(part, w, path) }),
		c.union(r.AnyOf, w, path),
		c.union(r.OneOf, w, path) && c.exclusive(r.OneOf, w, path),
		c.conditions(r, w, path),
		w.types&typeString == 0 || c.strings(r, w, path),
		w.types&typeNumber == 0 || c.numeric(r, w, path),
		w.types&typeArray == 0 || c.arrays(r, w, path),
		w.types&typeObject == 0 || c.objects(r, w, path),
	}, false)
}

// all calls f for every item, so that each can report.
func all[T any](items []T, f func(T) bool) bool {
	ok := true
	for _, item := range items {
		ok = f(item) && ok
	}
	return ok
}

func (c *jsonCheck) loosen() string {
	return c.either("keep the old rule or loosen it", "keep the old rule or tighten it")
}

func (c *jsonCheck) narrower(path *fieldPath, keyword string) bool {
	return c.fail(path, c.loosen(), "%s of the %s schema rejects values that the %s schema allows", keyword, c.reader, c.writer)
}

// values decides exactly, by validating each value.
func (c *jsonCheck) values(r *jsonschema.Schema, w jsonWriter, values []any, path *fieldPath) bool {
	// validate returns a verdict only if the meter let the library run.
	validate := func(s *jsonschema.Schema, anchored []*jsonschema.Schema, v any) (valid, invalid bool) {
		budget := min(maxCheckSteps-c.steps, 3*jsonFreeSteps) // bounds the errors that the library keeps
		m := jsonMeter{anchored: anchored, steps: budget}
		err := m.apply(s, v, 0)
		if !c.spend(budget-m.steps, 0) || err != nil {
			return false, false
		}
		failure := s.Validate(v)
		_, invalid = errors.AsType[*jsonschema.ValidationError](failure)
		return failure == nil, invalid
	}
	if len(values) > 3 && w.any(func(p *jsonschema.Schema) bool { return c.equal(r, p) }) {
		return true
	}
	return all(values, func(v any) bool {
		if !c.spend(1, 0) || jsonTypeOf(v)&w.types == 0 {
			return true
		}
		if valid, _ := validate(r, c.readerAnchored, v); valid {
			return true
		}
		if w.any(func(p *jsonschema.Schema) bool {
			_, invalid := validate(p, c.writerAnchored, v)
			return invalid || c.equal(r, p)
		}) {
			return true
		}
		text, _ := json.Marshal(v) // v was decoded from JSON.
		return c.fail(path, c.either("keep allowing the value", "leave the value out, or use BACKWARD compatibility"),
			"the %s schema allows the value %.100s, and the %s schema does not", c.writer, text, c.reader)
	})
}

// union requires a branch for each type of the writer.
func (c *jsonCheck) union(branches []*jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	if len(branches) == 0 {
		return true
	}
	return all([]jsonTypes{typeNull, typeBoolean, typeString, typeArray, typeObject, typeNumber}, func(t jsonTypes) bool {
		one := w
		if one.types &= t; one.types == 0 {
			return true
		}
		var closest *jsonschema.Schema
		for i := range branches {
			branch := branches[(w.branch+i)%len(branches)]
			if c.and(anyValue(), branch).types&one.types == 0 {
				continue
			}
			if c.silently(func() bool { return c.accepts(branch, one, path) }) {
				return true
			}
			if closest == nil {
				closest = branch
			}
		}
		if closest != nil {
			return c.accepts(closest, one, path)
		}
		return c.fail(path, c.either("keep the branch", "leave the branch out, or use BACKWARD compatibility"),
			"the %s schema allows %s, and no branch of the %s schema's union does", c.writer, one.types, c.reader)
	})
}

// exclusive rejects the change from anyOf to oneOf, unless the types of the branches keep them apart.
func (c *jsonCheck) exclusive(oneOf []*jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	if !w.any(func(p *jsonschema.Schema) bool { return len(p.AnyOf) > 0 }) || w.any(func(p *jsonschema.Schema) bool { return len(p.OneOf) > 0 }) {
		return true
	}
	var taken jsonTypes
	for _, branch := range oneOf {
		types := c.and(anyValue(), branch).types & w.types
		if taken&types != 0 {
			return c.narrower(path, "oneOf")
		}
		taken |= types
	}
	return true
}

// conditions compares not, if, then and else. Their operands must be equal: leniency would work the wrong way there.
func (c *jsonCheck) conditions(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	if r.Not != nil && c.and(w, r.Not).types != 0 && !w.any(func(p *jsonschema.Schema) bool { return c.equal(r.Not, p.Not) }) {
		return c.narrower(path, `"not"`)
	}
	if r.If == nil {
		return true
	}
	then, otherwise := c.and(w, r.If), w
	for _, p := range w.parts {
		if c.equal(r.If, p.If) {
			then, otherwise = c.and(then, p.Then), c.and(otherwise, p.Else)
		}
	}
	return c.accepts(r.Then, then, path) && c.accepts(r.Else, otherwise, path)
}
