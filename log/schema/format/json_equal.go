package format

import (
	"maps"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonEquality compares compiled schemas keyword by keyword, except for annotations. It uses reflection so that it
// also covers a keyword that a later version of the library adds.
type jsonEquality struct {
	*jsonCheck
	assumed map[[2]*jsonschema.Schema]bool
}

func (c *jsonCheck) equal(r, w *jsonschema.Schema) bool {
	return jsonEquality{c, map[[2]*jsonschema.Schema]bool{}}.schemas(r, w, 0)
}

func sortedPatterns(s *jsonschema.Schema) []jsonschema.Regexp {
	if len(s.PatternProperties) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Keys(s.PatternProperties), func(a, b jsonschema.Regexp) int { return strings.Compare(a.String(), b.String()) })
}

func (e jsonEquality) schemas(r, w *jsonschema.Schema, depth int) bool {
	if r == nil || w == nil || e.assumed[[2]*jsonschema.Schema{r, w}] {
		return (r == nil) == (w == nil)
	}
	e.assumed[[2]*jsonschema.Schema{r, w}] = true
	if !e.spend(4, depth) {
		return false
	}
	a, b := reflect.ValueOf(r).Elem(), reflect.ValueOf(w).Elem()
	for i := range a.NumField() {
		if !a.Field(i).CanInterface() || a.Field(i).IsZero() && b.Field(i).IsZero() {
			continue
		}
		switch a.Type().Field(i).Name {
		case "Location", "ID", "Anchor", "Title", "Description", "Default", "Comment", "ReadOnly", "WriteOnly", "Examples", "Deprecated":
		case "PatternProperties":
			if !slices.EqualFunc(sortedPatterns(r), sortedPatterns(w), func(x, y jsonschema.Regexp) bool {
				return x.String() == y.String() && e.schemas(r.PatternProperties[x], w.PatternProperties[y], depth+1)
			}) {
				return false
			}
		default:
			if !e.values(a.Field(i).Interface(), b.Field(i).Interface(), depth+1) {
				return false
			}
		}
	}
	return r.DynamicRef == nil && r.RecursiveRef == nil || e.values(e.readerAnchored, e.writerAnchored, depth+1)
}

func (e jsonEquality) values(r, w any, depth int) bool {
	a, b := reflect.ValueOf(r), reflect.ValueOf(w)
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() || a.Kind() == reflect.Pointer && (a.IsNil() || b.IsNil()) {
		return reflect.DeepEqual(r, w)
	}
	switch r := r.(type) {
	case *jsonschema.Schema:
		return e.schemas(r, w.(*jsonschema.Schema), depth)
	case *jsonschema.DynamicRef:
		w := w.(*jsonschema.DynamicRef)
		return r.Anchor == w.Anchor && e.schemas(r.Ref, w.Ref, depth)
	case *jsonschema.Enum:
		return e.values(r.Values, w.(*jsonschema.Enum).Values, depth)
	case *jsonschema.Format:
		return r.Name == w.(*jsonschema.Format).Name
	case *big.Rat:
		return r.Cmp(w.(*big.Rat)) == 0
	case jsonschema.Regexp:
		return r.String() == w.(jsonschema.Regexp).String()
	}
	switch a.Kind() {
	case reflect.Pointer:
		return e.values(a.Elem().Interface(), b.Elem().Interface(), depth)
	case reflect.Slice:
		equal := a.Len() == b.Len() && e.spend(a.Len()/4, 0)
		for i := 0; equal && i < a.Len(); i++ {
			equal = e.values(a.Index(i).Interface(), b.Index(i).Interface(), depth)
		}
		return equal
	case reflect.Map:
		if a.Len() != b.Len() || !e.spend(a.Len(), 0) {
			return false
		}
		keys := a.MapKeys()
		slices.SortFunc(keys, func(x, y reflect.Value) int { return strings.Compare(x.String(), y.String()) })
		return !slices.ContainsFunc(keys, func(key reflect.Value) bool {
			return !b.MapIndex(key).IsValid() || !e.values(a.MapIndex(key).Interface(), b.MapIndex(key).Interface(), depth)
		})
	}
	return reflect.DeepEqual(r, w)
}
