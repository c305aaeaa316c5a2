package format

import (
	"cmp"
	"maps"
	"math/big"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// counts compares a pair of keywords such as minLength and maxLength. least is a minimum that the writer implies.
func (c *jsonCheck) counts(r *jsonschema.Schema, w jsonWriter, path *fieldPath, noun string, least int, of func(*jsonschema.Schema) (low, high *int)) bool {
	low, high := of(r)
	lowHolds, highHolds := low == nil || *low <= least, high == nil
	for _, p := range w.parts {
		l, h := of(p.Schema)
		lowHolds, highHolds = lowHolds || l != nil && *l >= *low, highHolds || h != nil && *h <= *high
	}
	return (lowHolds || c.narrower(path, "min"+noun)) && (highHolds || c.narrower(path, "max"+noun))
}

func (c *jsonCheck) strings(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	if r.Pattern != nil && !w.any(func(p *jsonschema.Schema) bool { return p.Pattern != nil && p.Pattern.String() == r.Pattern.String() }) {
		return c.fail(path, "keep the old pattern", "the %s schema has the pattern %.100q, and the %s schema does not", c.reader, r.Pattern, c.writer)
	}
	if r.Format != nil && !w.any(func(p *jsonschema.Schema) bool { return p.Format != nil && p.Format.Name == r.Format.Name }) {
		return c.narrower(path, "format")
	}
	return c.counts(r, w, path, "Length", 0, func(s *jsonschema.Schema) (_, _ *int) { return s.MinLength, s.MaxLength })
}

// bound is a minimum or a maximum.
type bound struct {
	keyword   string
	limit     *big.Rat
	sign      int // 1 for a minimum, -1 for a maximum
	exclusive bool
}

func bounds(s *jsonschema.Schema) []bound {
	return slices.DeleteFunc([]bound{
		{"minimum", s.Minimum, 1, false}, {"exclusiveMinimum", s.ExclusiveMinimum, 1, true},
		{"maximum", s.Maximum, -1, false}, {"exclusiveMaximum", s.ExclusiveMaximum, -1, true},
	}, func(b bound) bool { return b.limit == nil })
}

// implies reports whether every number, or every integer, within b is within other.
func (b bound) implies(other bound, integers bool) bool {
	if integers && b.exclusive && b.limit.IsInt() {
		b.limit, b.exclusive = new(big.Rat).Add(b.limit, big.NewRat(int64(b.sign), 1)), false
	}
	order := b.limit.Cmp(other.limit) * b.sign
	return b.sign == other.sign && (order > 0 || order == 0 && (b.exclusive || !other.exclusive))
}

func (c *jsonCheck) numeric(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	integers := w.types&typeFraction == 0
	divides := func(n *big.Rat) bool { return n != nil && new(big.Rat).Quo(n, r.MultipleOf).IsInt() }
	if r.MultipleOf != nil && (!integers || !divides(big.NewRat(1, 1))) && !w.any(func(p *jsonschema.Schema) bool { return divides(p.MultipleOf) }) {
		return c.narrower(path, "multipleOf")
	}
	return all(bounds(r), func(needed bound) bool {
		return w.any(func(p *jsonschema.Schema) bool {
			return slices.ContainsFunc(bounds(p), func(b bound) bool { return b.implies(needed, integers) })
		}) || c.narrower(path, needed.keyword)
	})
}

func (c *jsonCheck) arrays(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	ok := c.counts(r, w, path, "Items", 0, func(s *jsonschema.Schema) (_, _ *int) { return s.MinItems, s.MaxItems })
	if r.UniqueItems && !w.any(func(p *jsonschema.Schema) bool { return p.UniqueItems }) {
		ok = c.narrower(path, "uniqueItems")
	}
	least := func(s *jsonschema.Schema) int { return *cmp.Or(s.MinContains, new(1)) }
	if r.Contains != nil && (least(r) > 0 || r.MaxContains != nil) && !w.any(func(p *jsonschema.Schema) bool {
		return p.Contains != nil && least(r) <= least(p) && (r.MaxContains == nil && c.covers(r.Contains, p.Contains, path.each()) ||
			r.MaxContains != nil && p.MaxContains != nil && *r.MaxContains >= *p.MaxContains && c.equal(r.Contains, p.Contains))
	}) {
		ok = c.narrower(path, "contains")
	}
	positions := len(tuple(r))
	for _, p := range w.parts {
		positions = max(positions, len(tuple(p.Schema)))
	}
	for i := 0; i <= positions && c.spend(len(w.parts), 0); i++ { // The last position stands for all further items.
		var schemas []*jsonschema.Schema
		for _, p := range w.parts {
			if schemas = append(schemas, itemSchema(p.Schema, i)); p.MaxItems != nil && *p.MaxItems <= i {
				return ok
			}
		}
		ok = c.accepts(itemSchema(r, i), c.and(anyValue(), schemas...), path.each()) && ok
	}
	return ok
}

func (c *jsonCheck) objects(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	required, names := map[string]bool{}, slices.Collect(maps.Keys(r.Properties))
	keys := jsonWriter{types: typeString}
	for _, p := range w.parts {
		for _, name := range p.Required {
			required[name] = true
		}
		if names = slices.AppendSeq(names, maps.Keys(p.Properties)); p.PropertyNames != nil {
			keys = c.and(keys, p.PropertyNames)
		}
	}
	if !c.spend(len(names)+len(required)+len(r.Required), 0) {
		return false
	}
	slices.Sort(names)
	return !slices.Contains([]bool{
		all(r.Required, func(name string) bool {
			return required[name] || c.fail(path.member(name), c.either(`leave it out of "required"`, `keep it in "required"`),
				"the %s schema requires the property, and the %s schema does not", c.reader, c.writer)
		}),
		all(slices.Compact(names), func(name string) bool { return c.namedProperty(r, w, name, required[name], path.member(name)) }),
		c.unnamedProperties(r, w, path),
		c.counts(r, w, path, "Properties", len(required), func(s *jsonschema.Schema) (_, _ *int) { return s.MinProperties, s.MaxProperties }),
		c.silently(func() bool { return c.accepts(r.PropertyNames, keys, path.each()) }) || c.narrower(path, "propertyNames"),
		all(dependentNames(r), func(name string) bool { return c.dependency(r, w, name, required, path) }),
	}, false)
}

func (c *jsonCheck) namedProperty(r *jsonschema.Schema, w jsonWriter, name string, required bool, path *fieldPath) bool {
	if !c.spend(1, 0) {
		return false
	}
	const lenient = ", or set compatibilityPolicy to LENIENT"
	schemas, read := c.propertySchemas(r, name)
	values, written := c.property(w, name)
	accepted := func() bool {
		return all(schemas, func(s *jsonschema.Schema) bool { return c.accepts(s, values, path) })
	}
	switch {
	case read && !written && len(values.parts) == 0:
		return c.policy == Lenient || c.silently(accepted) || c.fail(path,
			c.either(`use "additionalProperties": false from the first version on`, "keep the property")+lenient,
			"only the %s schema declares the property, and the %s schema's object is open, so its data may have any value under this name", c.reader, c.writer)
	case !read && len(schemas) == 1 && jsonTypesOf(schemas[0]) == 0:
		return c.policy == Lenient && !required || values.types == 0 || c.fail(path,
			c.either("keep the property", "leave the property out")+lenient+" if it is optional",
			`only the %s schema declares the property, and the %s schema's object is closed ("additionalProperties": false)`, c.writer, c.reader)
	}
	return accepted()
}

// unnamedProperties compares patternProperties and additionalProperties for the names that neither schema lists.
func (c *jsonCheck) unnamedProperties(r *jsonschema.Schema, w jsonWriter, path *fieldPath) bool {
	at := path.each()
	withPattern := func(s *jsonschema.Schema, pattern jsonschema.Regexp) *jsonschema.Schema {
		c.spend(len(s.PatternProperties)/4, 0)
		for other, schema := range s.PatternProperties {
			if other.String() == pattern.String() {
				return schema
			}
		}
		return nil
	}
	// confined reports whether needed accepts the unnamed properties of p, apart from the patterns that are exempt.
	confined := func(needed, p *jsonschema.Schema, exempt func(jsonschema.Regexp) bool) bool {
		return c.covers(needed, otherProperties(p), at) && all(sortedPatterns(p), func(pattern jsonschema.Regexp) bool {
			return c.spend(1, 0) && (exempt(pattern) || c.covers(needed, p.PatternProperties[pattern], at))
		})
	}
	ok := all(sortedPatterns(r), func(pattern jsonschema.Regexp) bool {
		needed := r.PatternProperties[pattern]
		return c.covers(needed, nil, at) || w.any(func(p *jsonschema.Schema) bool {
			return c.covers(needed, withPattern(p, pattern), at) || confined(needed, p, func(jsonschema.Regexp) bool { return false })
		}) || c.narrower(path, "patternProperties")
	})
	needed := otherProperties(r)
	shared := func(pattern jsonschema.Regexp) bool { return withPattern(r, pattern) != nil }
	if c.covers(needed, nil, at) || w.any(func(p *jsonschema.Schema) bool { return confined(needed, p, shared) }) {
		return ok
	}
	for _, p := range w.parts { // For a map, report the difference between the values.
		if other := otherProperties(p.Schema); other != nil && !c.accepts(needed, c.and(anyValue(), other), at) {
			return false
		}
	}
	return c.narrower(path, "additionalProperties")
}

func (c *jsonCheck) dependency(r *jsonschema.Schema, w jsonWriter, name string, required map[string]bool, path *fieldPath) bool {
	if values, _ := c.property(w, name); values.types == 0 {
		return true
	}
	present, with := map[string]bool{name: true}, w
	with.types = typeObject
	for _, p := range w.parts {
		names, schemas := dependencies(p.Schema, name)
		for _, other := range names {
			present[other] = true
		}
		with = c.and(with, schemas...)
	}
	names, schemas := dependencies(r, name)
	if !c.spend(len(names)+len(present), 0) || slices.ContainsFunc(names, func(other string) bool { return !present[other] && !required[other] }) {
		return c.narrower(path.member(name), "a dependency")
	}
	return all(schemas, func(s *jsonschema.Schema) bool { return c.accepts(s, with, path) })
}
