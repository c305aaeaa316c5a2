package format

import (
	"encoding/json"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonTypes is a set of JSON types.
type jsonTypes uint8

const (
	typeNull jsonTypes = 1 << iota
	typeBoolean
	typeString
	typeArray
	typeObject
	typeInteger
	typeFraction

	typeNumber = typeInteger | typeFraction
	typeAny    = typeFraction<<1 - 1
)

var jsonTypeNames = [...]struct {
	types jsonTypes
	name  string
}{
	{typeNull, "null"}, {typeBoolean, "boolean"}, {typeString, "string"}, {typeArray, "array"}, {typeObject, "object"},
	{typeNumber, "number"}, {typeInteger, "integer"},
}

func (t jsonTypes) String() string {
	if t == typeAny {
		return "any type"
	}
	var names []string
	for _, n := range jsonTypeNames {
		if t&n.types != 0 && (n.types != typeNumber || t&typeFraction != 0) {
			names, t = append(names, n.name), t&^n.types
		}
	}
	return strings.Join(names, " or ")
}

// jsonTypesOf returns the types that the "type" keyword allows.
func jsonTypesOf(s *jsonschema.Schema) jsonTypes {
	if s.Bool != nil && !*s.Bool {
		return 0
	}
	if s.Types == nil || s.Types.IsEmpty() {
		return typeAny
	}
	var set jsonTypes
	for _, n := range jsonTypeNames {
		var one jsonschema.Types
		if one.Add(n.name); *s.Types&one != 0 {
			set |= n.types
		}
	}
	return set
}

// jsonTypeOf does not distinguish integers from other numbers.
func jsonTypeOf(value any) jsonTypes {
	switch value.(type) {
	case bool:
		return typeBoolean
	case string:
		return typeString
	case []any:
		return typeArray
	case map[string]any:
		return typeObject
	case json.Number:
		return typeNumber
	}
	return typeNull
}
