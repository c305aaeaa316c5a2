package format

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

const defaultDraft = "json-schema.org/draft-07/schema"

// metaschemas holds the library's built-in metaschemas by their URL without a scheme.
var metaschemas = sync.OnceValue(func() map[string]*jsonschema.Schema {
	c, all := jsonschema.NewCompiler(), map[string]*jsonschema.Schema{}
	c.UseLoader(jsonschema.SchemeURLLoader{})
	c.UseRegexpEngine(func(source string) (jsonschema.Regexp, error) { return new(jsonLoader).pattern(source) })
	for _, draft := range []string{"", "draft-04/", "draft-06/", "draft-07/", "draft/2019-09/", "draft/2020-12/"} {
		name := "json-schema.org/" + draft + "schema"
		all[name] = c.MustCompile("https://" + name)
	}
	return all
})

func metaschemaOf(object map[string]any) *jsonschema.Schema {
	url, _ := object["$schema"].(string)
	_, name, _ := strings.Cut(strings.TrimSuffix(url, "#"), "://")
	return metaschemas()[name]
}

// repairJSON changes a schema so that the library compiles it: other registries do not check it against a metaschema.
// It reports whether it dropped only an unknown $schema, a repeated id or item, or an empty "required". It drops every
// other invalid keyword too.
func repairJSON(schema any) (harmless bool) {
	dropIdentifiers(schema, map[string]bool{})
	root, _ := schema.(map[string]any)
	meta := cmp.Or(metaschemaOf(root), metaschemas()[defaultDraft])
	harmless = true
	const maxRounds = 4 // A keyword that is dropped can invalidate one that depends on it.
	for range maxRounds {
		invalid, ok := errors.AsType[*jsonschema.ValidationError](meta.Validate(schema))
		if !ok {
			break
		}
		for _, cause := range deepestCauses(invalid) {
			harmless = repairKeyword(schema, cause) && harmless
		}
	}
	return harmless
}

// dropIdentifiers drops each $schema that is unknown, and each id that was seen before.
func dropIdentifiers(value any, seen map[string]bool) {
	items, _ := value.([]any)
	for _, item := range items {
		dropIdentifiers(item, seen)
	}
	object, _ := value.(map[string]any)
	if _, named := object["$schema"].(string); named && metaschemaOf(object) == nil {
		delete(object, "$schema")
	}
	for _, name := range []string{"$id", "id"} {
		if id, ok := object[name].(string); ok && seen[name+id] {
			delete(object, name)
		} else if ok {
			seen[name+id] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if name != "enum" && name != "const" {
			dropIdentifiers(object[name], seen)
		}
	}
}

// deepestCauses returns the causes that lie deepest in the schema. The others come from alternatives of the metaschema.
func deepestCauses(e *jsonschema.ValidationError) (found []*jsonschema.ValidationError) {
	_, alternatives := e.ErrorKind.(*kind.AnyOf)
	for _, cause := range e.Causes {
		found = append(found, deepestCauses(cause)...)
	}
	if len(found) == 0 {
		return []*jsonschema.ValidationError{e}
	}
	if alternatives {
		found = slices.DeleteFunc(slices.Clone(found), func(c *jsonschema.ValidationError) bool {
			_, wrongType := c.ErrorKind.(*kind.Type)
			_, wrongValue := c.ErrorKind.(*kind.Enum)
			return (wrongType || wrongValue) && len(c.InstanceLocation) == len(e.InstanceLocation)
		})
		if len(found) == 0 {
			return []*jsonschema.ValidationError{e}
		}
	}
	return found
}

// repairKeyword repairs or drops the innermost member around a cause. It reports whether that keeps the meaning.
func repairKeyword(value any, cause *jsonschema.ValidationError) (harmless bool) {
	var object map[string]any
	var name string
	for _, token := range cause.InstanceLocation {
		switch v := value.(type) {
		case map[string]any:
			object, name, value = v, token, v[token]
		case []any:
			i, _ := strconv.Atoi(token) // The library wrote it.
			if value = nil; i < len(v) {
				value = v[i]
			}
		}
	}
	items, _ := value.([]any)
	switch cause.ErrorKind.(type) {
	case *kind.UniqueItems:
		unique := map[string]any{}
		for _, item := range items {
			unique[fmt.Sprintf("%T %#[1]v", item)] = item
		}
		if items = items[:0]; object != nil {
			for _, key := range slices.Sorted(maps.Keys(unique)) {
				items = append(items, unique[key])
			}
			object[name] = items
		}
		return true
	case *kind.MinItems:
		harmless = name == "required"
	}
	delete(object, name)
	return harmless
}
