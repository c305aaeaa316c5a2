package format

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// The budget of one validation. A step is about the work of applying a small schema to one value.
const (
	jsonFreeSteps    = 10_000
	jsonStepsPerByte = 32
	maxJSONSteps     = 2_000_000
	// jsonStepWork is a step in the unit of ValidateFrame.
	jsonStepWork = 16
)

func validateJSON(s *jsonschema.Schema, value any) (err error) {
	defer recoverTo(&err)
	err = s.Validate(value)
	if failure, ok := errors.AsType[*jsonschema.ValidationError](err); ok {
		return explainJSON(failure, value)
	}
	return err
}

// deepestCause selects the cause that got furthest into the value. It breaks ties by location, because the library
// visits properties in random order.
func deepestCause(e *jsonschema.ValidationError) *jsonschema.ValidationError {
	if _, names := e.ErrorKind.(*kind.PropertyNames); names || len(e.Causes) == 0 {
		return e
	}
	rank := func(e *jsonschema.ValidationError) int {
		if _, wrongType := e.ErrorKind.(*kind.Type); wrongType { // In a union, another branch is more relevant.
			return 2 * len(e.InstanceLocation)
		}
		return 2*len(e.InstanceLocation) + 1
	}
	best := deepestCause(e.Causes[0])
	for _, cause := range e.Causes[1:] {
		cause = deepestCause(cause)
		if rank(cause) > rank(best) || rank(cause) == rank(best) && slices.Compare(cause.InstanceLocation, best.InstanceLocation) < 0 {
			best = cause
		}
	}
	return best
}

func explainJSON(e *jsonschema.ValidationError, value any) *FieldError {
	e = deepestCause(e)
	var failure *FieldError
	switch k := e.ErrorKind.(type) {
	case *kind.Required:
		failure = fieldErrorf("the required property is missing").in(k.Missing[0])
	case *kind.AdditionalProperties:
		failure = fieldErrorf("the schema does not allow this property").in(slices.Min(k.Properties))
	default:
		failure = fieldErrorf("%s", clip(k.LocalizedString(message.NewPrinter(language.English)), 300))
	}
	var steps []string
	for _, token := range e.InstanceLocation {
		switch v := value.(type) {
		case map[string]any:
			steps, value = append(steps, pathStep(token)), v[token]
		case []any:
			if i, err := strconv.Atoi(token); err == nil && i < len(v) {
				steps, value = append(steps, "["+token+"]"), v[i]
			}
		}
	}
	for _, step := range slices.Backward(steps) {
		failure = failure.under(step)
	}
	return failure
}

// jsonMeter bounds the work of the library before it runs. The library cannot be interrupted, and a small schema can
// apply itself to one value an exponential number of times. The meter follows every keyword that could apply.
type jsonMeter struct {
	anchored []*jsonschema.Schema
	steps    int // the remaining budget
}

func (m *jsonMeter) spend(steps int) *FieldError {
	if m.steps -= steps; m.steps < 0 {
		return fieldErrorf("validating the value takes too much work: send a smaller value, or simplify the schema")
	}
	return nil
}

func (m *jsonMeter) apply(s *jsonschema.Schema, value any, depth int) *FieldError {
	if s == nil {
		return nil
	}
	if depth > maxCheckDepth {
		return fieldErrorf("the schema refers to itself without end")
	}
	// The library's cycle check and the location in each of its errors grow with the depth.
	if err := m.spend(1 + depth/16); err != nil || s.Bool != nil || jsonTypesOf(s)&jsonTypeOf(value) == 0 {
		return err
	}
	if s.Enum != nil || s.Const != nil {
		choices := 1
		if s.Enum != nil {
			choices += len(s.Enum.Values)
		}
		if err := m.spend(choices * comparisonCost(value) / 64); err != nil {
			return err
		}
	}
	var err *FieldError
	switch v := value.(type) {
	case map[string]any:
		err = m.object(s, v, depth+1)
	case []any:
		err = m.array(s, v, depth+1)
	case string:
		err = m.string(s, v)
	case json.Number:
		err = m.spend(comparisonCost(v) / 64)
	}
	same := [][]*jsonschema.Schema{{s.Ref, s.Not, s.If, s.Then, s.Else}, s.AllOf, s.AnyOf, s.OneOf, m.dynamicTargets(s)}
	for _, schemas := range same {
		for i := 0; i < len(schemas) && err == nil; i++ {
			err = m.apply(schemas[i], value, depth+1)
		}
	}
	return err
}

func (m *jsonMeter) dynamicTargets(s *jsonschema.Schema) []*jsonschema.Schema {
	var targets []*jsonschema.Schema
	add := func(initial *jsonschema.Schema, selectable func(*jsonschema.Schema) bool) {
		targets = append(targets, initial)
		for _, a := range m.anchored {
			if a != initial && selectable(a) {
				targets = append(targets, a)
			}
		}
	}
	if s.RecursiveRef != nil {
		add(s.RecursiveRef, func(a *jsonschema.Schema) bool { return a.RecursiveAnchor })
	}
	if ref := s.DynamicRef; ref != nil {
		add(ref.Ref, func(a *jsonschema.Schema) bool { return ref.Anchor != "" && a.DynamicAnchor == ref.Anchor })
	}
	return targets
}

// comparisonCost is the cost of comparing a value with another, in 64ths of a step.
func comparisonCost(value any) int {
	cost := 1
	switch v := value.(type) {
	case map[string]any:
		for name, member := range v {
			cost += 4 + len(name)/64 + comparisonCost(member)
		}
	case []any:
		for _, item := range v {
			cost += comparisonCost(item)
		}
	case string:
		cost += len(v) / 64
	case json.Number: // The library converts both numbers to big.Rat.
		if cost += 64 + 4*len(v); strings.ContainsAny(string(v), "eE") {
			cost += 256
		}
	}
	return cost
}

func (m *jsonMeter) string(s *jsonschema.Schema, v string) *FieldError {
	steps := len(v) / 256
	if s.Format != nil {
		if steps += len(v) / 16; s.Format.Name == "regex" {
			steps += 16 * len(v)
		}
	}
	if s.Pattern != nil {
		if err := m.match(s.Pattern, v); err != nil {
			return err
		}
	}
	return m.spend(steps)
}

func (m *jsonMeter) match(pattern jsonschema.Regexp, text string) *FieldError {
	p, ok := pattern.(*jsonPattern)
	if !ok { // It belongs to a metaschema.
		return m.spend(1 + len(text)/16)
	}
	if p.re == nil {
		failure := fieldErrorf("the pattern %.100q cannot be checked: remove backreferences, possessive quantifiers and large repeat counts from it", p.source)
		failure.Undecided = true
		return failure
	}
	return m.spend(p.steps(text))
}

func (m *jsonMeter) object(s *jsonschema.Schema, v map[string]any, depth int) *FieldError {
	steps := len(v) + len(s.Required) + len(s.Dependencies) + len(s.DependentRequired) + len(s.DependentSchemas)
	for name := range v {
		names, dependent := dependencies(s, name)
		steps += len(names)
		for _, d := range dependent {
			if err := m.apply(d, v, depth); err != nil {
				return err
			}
		}
	}
	if err := m.spend(steps / 4); err != nil {
		return err
	}
	additional, _ := s.AdditionalProperties.(*jsonschema.Schema)
	for name, value := range v {
		if err := m.member(s, additional, name, value, depth); err != nil {
			return err.in(name)
		}
	}
	return nil
}

func (m *jsonMeter) member(s, additional *jsonschema.Schema, name string, value any, depth int) *FieldError {
	applying := []*jsonschema.Schema{s.Properties[name]}
	for pattern, schema := range s.PatternProperties {
		if err := m.match(pattern, name); err != nil {
			return err
		}
		if pattern.MatchString(name) {
			applying = append(applying, schema)
		}
	}
	if len(applying) == 1 && applying[0] == nil {
		applying = append(applying, additional, s.UnevaluatedProperties)
	}
	for _, schema := range applying {
		if err := m.apply(schema, value, depth); err != nil {
			return err
		}
	}
	if s.PropertyNames == nil {
		return nil
	}
	return m.apply(s.PropertyNames, name, depth)
}

// dependencies returns the properties and schemas that an object needs if it has the named property.
func dependencies(s *jsonschema.Schema, name string) (names []string, schemas []*jsonschema.Schema) {
	names = s.DependentRequired[name]
	if d := s.DependentSchemas[name]; d != nil {
		schemas = append(schemas, d)
	}
	switch d := s.Dependencies[name].(type) {
	case []string:
		names = slices.Concat(names, d)
	case *jsonschema.Schema:
		schemas = append(schemas, d)
	}
	return names, schemas
}

func dependentNames(s *jsonschema.Schema) []string {
	names := slices.Collect(maps.Keys(s.Dependencies))
	names = slices.AppendSeq(slices.AppendSeq(names, maps.Keys(s.DependentRequired)), maps.Keys(s.DependentSchemas))
	slices.Sort(names)
	return slices.Compact(names)
}

func (m *jsonMeter) array(s *jsonschema.Schema, v []any, depth int) *FieldError {
	steps := len(v) / 4
	if s.UniqueItems { // The library compares up to 20 items in pairs, and hashes more.
		pairs := 2
		if len(v) <= 20 {
			pairs = len(v)
		}
		steps += pairs * comparisonCost(v) / 64
	}
	if err := m.spend(steps); err != nil {
		return err
	}
	for i, item := range v {
		for _, schema := range [...]*jsonschema.Schema{itemSchema(s, i), s.Contains, s.UnevaluatedItems} {
			if err := m.apply(schema, item, depth); err != nil {
				return err.at(i)
			}
		}
	}
	return nil
}

// tuple returns the schemas of an array's first items.
func tuple(s *jsonschema.Schema) []*jsonschema.Schema {
	if items, ok := s.Items.([]*jsonschema.Schema); ok {
		return items
	}
	return s.PrefixItems
}

// itemSchema returns the schema of the item at index i in any draft, or nil if there is none.
func itemSchema(s *jsonschema.Schema, i int) *jsonschema.Schema {
	if i < len(tuple(s)) {
		return tuple(s)[i]
	}
	switch items := s.Items.(type) {
	case *jsonschema.Schema:
		return items
	case []*jsonschema.Schema:
		return schemaOrBool(s.AdditionalItems)
	}
	return s.Items2020
}

// rejectAll is the schema false.
var rejectAll = &jsonschema.Schema{Bool: new(bool)}

// schemaOrBool converts the library's form of additionalProperties and additionalItems. Nil accepts everything.
func schemaOrBool(v any) *jsonschema.Schema {
	if allowed, ok := v.(bool); ok && !allowed {
		return rejectAll
	}
	s, _ := v.(*jsonschema.Schema)
	return s
}
