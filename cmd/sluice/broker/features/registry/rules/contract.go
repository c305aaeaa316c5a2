package rules

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"hash"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
)

// Metadata is the metadata of a schema.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

// RuleSet holds the rules of a schema. Clients run them; the registry only stores them.
type RuleSet struct {
	Migration []rule `json:"migrationRules,omitempty"`
	Domain    []rule `json:"domainRules,omitempty"`
	Encoding  []rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"`
}

type rule struct {
	Name      string            `json:"name"`
	Doc       string            `json:"doc,omitempty"`
	Kind      string            `json:"kind,omitempty"`
	Mode      string            `json:"mode,omitempty"`
	Type      string            `json:"type,omitempty"`
	Tags      []string          `json:"tags,omitempty"`
	Params    map[string]string `json:"params,omitempty"`
	Expr      string            `json:"expr,omitempty"`
	OnSuccess string            `json:"onSuccess,omitempty"`
	OnFailure string            `json:"onFailure,omitempty"`
	Disabled  bool              `json:"disabled"`
}

// stored returns the form in which the metadata image holds a JSON object: "" if it is empty.
func stored[T Metadata | RuleSet | Config](v *T) string {
	text, _ := json.Marshal(v) // These types always encode.
	if v == nil || string(text) == "{}" {
		return ""
	}
	return string(text)
}

func restored[T Metadata | RuleSet | Config](text string) *T {
	v := new(T)
	if text == "" || json.Unmarshal([]byte(text), v) != nil {
		return nil
	}
	return v
}

func sortedSet(items []string) []string { return slices.Compact(slices.Sorted(slices.Values(items))) }

// mergeMetadata lets later layers override earlier ones. It sorts the sets, so that equal metadata has equal text.
func mergeMetadata(layers ...*Metadata) *Metadata {
	all := &Metadata{Tags: map[string][]string{}, Properties: map[string]string{}}
	for _, m := range layers {
		if m == nil {
			continue
		}
		for path, tags := range m.Tags {
			all.Tags[path] = append([]string{}, sortedSet(tags)...)
		}
		maps.Copy(all.Properties, m.Properties)
		all.Sensitive = sortedSet(append(all.Sensitive, m.Sensitive...))
	}
	return all
}

// mergeRules lets the rules of later layers replace earlier rules of the same name.
func mergeRules(layers ...*RuleSet) *RuleSet {
	merge := func(earlier, later []rule) []rule {
		replaced := make(map[string]bool)
		for _, r := range later {
			replaced[r.Name] = true
		}
		earlier = slices.DeleteFunc(earlier, func(r rule) bool { return replaced[r.Name] })
		for _, r := range later {
			r.Tags = sortedSet(r.Tags)
			earlier = append(earlier, r)
		}
		return earlier
	}
	all := &RuleSet{}
	for _, r := range layers {
		if r == nil {
			continue
		}
		all.Migration, all.Domain, all.Encoding = merge(all.Migration, r.Migration), merge(all.Domain, r.Domain), merge(all.Encoding, r.Encoding)
		if r.EnableAt != "" {
			all.EnableAt = r.EnableAt
		}
	}
	return all
}

type digest struct{ hash.Hash }

func (h digest) strings(all ...string) {
	for _, s := range all {
		_, _ = h.Write([]byte(s)) // A hash never fails.
	}
}

func (h digest) pairs(m map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		h.strings(key, m[key])
	}
}

// guidOf hashes a definition. MD5 is prescribed by the GUIDs in existing records, so equal GUIDs prove nothing.
func guidOf(d *meta.Schema) meta.SchemaGUID {
	h := digest{md5.New()}
	h.strings(d.Text)
	for _, r := range d.References {
		h.strings(r.Name, r.Subject, string(binary.BigEndian.AppendUint32(nil, uint32(r.Version))))
	}
	if m := restored[Metadata](d.Metadata); m != nil {
		for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
			h.strings(path)
			h.strings(m.Tags[path]...)
		}
		h.pairs(m.Properties)
		h.strings(m.Sensitive...)
	}
	if set := restored[RuleSet](d.RuleSet); set != nil {
		for _, r := range slices.Concat(set.Migration, set.Domain, set.Encoding) {
			h.strings(r.Name, r.Doc, r.Kind, r.Mode, r.Type)
			h.strings(r.Tags...)
			h.pairs(r.Params)
			disabled := "\x00"
			if r.Disabled {
				disabled = "\x01"
			}
			h.strings(r.Expr, r.OnSuccess, r.OnFailure, disabled)
		}
	}
	return meta.SchemaGUID(h.Sum(nil))
}
