package schemas

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// settings is the config of a subject or a registry, by the field names of a PUT request.
type settings map[string]json.RawMessage

// includes reports whether s has every setting of other.
func (s settings) includes(other settings) bool {
	for name, value := range other {
		if compact(s[name]) != compact(value) {
			return false
		}
	}
	return true
}

// subjectContents is what a registry stores about a subject.
type subjectContents struct {
	versions map[int]Version
	config   settings
	mode     string // empty if inherited
}

// contents is what a registry stores.
type contents struct {
	subjects map[string]subjectContents
	config   settings
}

// versions returns all versions, ordered by subject and number.
func (c contents) versions() (all []Version) {
	for _, name := range slices.Sorted(maps.Keys(c.subjects)) {
		versions := c.subjects[name].versions
		for _, number := range slices.Sorted(maps.Keys(versions)) {
			all = append(all, versions[number])
		}
	}
	return all
}

// contextOf returns the prefix ":.context:" of a subject, or "" for the default context.
func contextOf(subject string) string {
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		if name, _, ok := strings.Cut(rest, ":"); ok && name != "" {
			return ":." + name + ":"
		}
	}
	return ""
}

// read returns the contents of a registry, with the settings of extra subjects even if they have no versions.
func (r *Registry) read(ctx context.Context, extra []string) (c contents, err error) {
	names, err := r.Subjects(ctx, true)
	if err != nil {
		return c, err
	}
	if c.config, err = r.settings(ctx, "/config"); err != nil {
		return c, err
	}
	c.subjects = make(map[string]subjectContents, len(names))
	for _, name := range names { // A context has settings too.
		if scope := contextOf(name); scope != "" {
			extra = append(extra, scope)
		}
	}
	names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, extra))))
	read, err := roundtrip.Map(ctx, names, r.readSubject)
	for i, s := range read {
		c.subjects[names[i]] = s
	}
	return c, err
}

func (r *Registry) readSubject(ctx context.Context, name string) (s subjectContents, err error) {
	var numbers []int
	if name != contextOf(name) {
		if numbers, err = optional(r.Numbers(ctx, name, true)); err != nil {
			return s, err
		}
	}
	if len(numbers) > 0 {
		versions, err := r.Versions(ctx, name, true)
		if err != nil {
			return s, err
		}
		s.versions = make(map[int]Version, len(versions))
		for _, v := range versions {
			s.versions[v.Number] = v
		}
	}
	if s.config, err = r.settings(ctx, "/config/"+segment(name)+"?defaultToGlobal=false"); err != nil {
		return s, about(name, err)
	}
	mode, err := get[struct{ Mode string }](ctx, r, "/mode/"+segment(name)+"?defaultToGlobal=false")
	if s.mode = mode.Mode; unsupported(err) {
		return s, nil
	}
	return s, about(name, err)
}

func (r *Registry) settings(ctx context.Context, path string) (settings, error) {
	s, err := optional(get[settings](ctx, r, path))
	if level, ok := s["compatibilityLevel"]; ok {
		s["compatibility"] = level
		delete(s, "compatibilityLevel")
	}
	maps.DeleteFunc(s, func(_ string, value json.RawMessage) bool { return compact(value) == "" })
	if compact(s["validateRules"]) == "false" { // the default, which a registry need not store
		delete(s, "validateRules")
	}
	return s, err
}
