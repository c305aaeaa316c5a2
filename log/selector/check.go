package selector

import (
	"fmt"
	"slices"
)

// Check returns an error if the filter reads a field that no record can have, or compares one with something that it
// can never equal. possible returns a value for each kind and type that a field can have.
func (f *Filter) Check(possible func(*FieldPath) []FieldValue) error {
	for _, field := range f.schemaFields {
		values := possible(field.path)
		if len(values) == 0 {
			return fmt.Errorf("%v does not exist", field)
		}
		for _, other := range field.against {
			if !slices.ContainsFunc(values, func(v FieldValue) bool { return v.comparesWith(other) }) {
				likeliest := slices.MaxFunc(values, byKind)
				return fmt.Errorf("%v cannot be compared with %v, because it is %s", field, other, likeliest.describe())
			}
		}
	}
	return nil
}

func byKind(a, b FieldValue) int { return int(a.Kind - b.Kind) }

func (f *FieldValue) comparesWith(other fmt.Stringer) bool {
	t := f.value().typ
	switch other := other.(type) {
	case *quotedText:
		return f.Kind >= Scalar && (t < Number || other.literal.as[t].form != absent || t == Number && string(other.b) == "NaN")
	case likePattern: // It would see the digits of a time.
		return f.Kind >= Scalar && t <= Number
	}
	return f.Kind >= Scalar
}

type likePattern struct{}

func (likePattern) String() string { return "a pattern" }

func (f *FieldValue) describe() string {
	if f.Kind < Scalar {
		return "null, or has parts of which the path must select one"
	}
	const timeOfDay = "a time of day such as '09:30:00'"
	return [...]string{
		Number: "a number", MillisOfDay: timeOfDay, MicrosOfDay: timeOfDay, Seconds: "a duration such as '1.5s'",
		instant: "a time such as '2026-01-31' or '2026-01-31T09:30:00Z'",
	}[f.value().typ]
}
