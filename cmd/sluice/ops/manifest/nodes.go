package manifest

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

const (
	// maxErrors is the number of errors after which a file is not read further.
	maxErrors = 20
	// maxExpandedBytes and maxMergeDepth bound the work that aliases can cause.
	maxExpandedBytes = 4 * textfile.MaxBytes
	maxMergeDepth    = 16
)

// reader takes values from YAML nodes and collects the errors. A scalar is used as written, so 010 and no stay text.
type reader struct {
	file     string
	errs     []error
	expanded int
	cluster  string // the Strimzi cluster of the resources so far
}

// field is an entry of a mapping. The zero value is an absent entry.
type field struct{ key, value *yaml.Node }

func (r *reader) at(n *yaml.Node) place { return place{r.file, n.Line} }

func (r *reader) stopped() bool { return len(r.errs) >= maxErrors || r.expanded > maxExpandedBytes }

func (r *reader) failf(n *yaml.Node, format string, args ...any) {
	if !r.stopped() {
		r.errs = append(r.errs, r.at(n).invalid(format, args...))
	}
}

// resolve follows an alias and charges the node.
func (r *reader) resolve(n *yaml.Node) *yaml.Node {
	target := n
	if n.Kind == yaml.AliasNode && n.Alias != nil {
		target = n.Alias
	}
	cost := len(target.Value) + len(target.Content) + 1
	if r.expanded+cost > maxExpandedBytes {
		r.failf(n, "the aliases expand to more than %s", wording.Bytes(maxExpandedBytes))
	}
	r.expanded += cost
	return target
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// mapping returns the entries of a mapping, including merged ones. If known is not empty, it lists the valid keys.
func (r *reader) mapping(n *yaml.Node, what string, known ...string) map[string]field {
	fields := r.merged(n, what, 0)
	r.checkKeys(fields, what, known...)
	return fields
}

func (r *reader) checkKeys(fields map[string]field, what string, known ...string) {
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if len(known) > 0 && !slices.Contains(known, key) {
			r.failf(fields[key].key, "unknown key %.80q in %s; the keys are %s", key, what, strings.Join(known, ", "))
		}
	}
}

func (r *reader) merged(n *yaml.Node, what string, depth int) map[string]field {
	fields := make(map[string]field)
	if n == nil || r.stopped() {
		return fields
	}
	target := r.resolve(n)
	switch {
	case isNull(target):
		return fields
	case target.Kind != yaml.MappingNode:
		r.failf(n, "%s must be a mapping, with lines such as \"key: value\"", what)
		return fields
	case depth > maxMergeDepth:
		r.failf(n, "merge keys are nested more than %d deep", maxMergeDepth)
		return fields
	}
	var bases []*yaml.Node
	for pair := range slices.Chunk(target.Content, 2) {
		if pair[0].ShortTag() == "!!merge" {
			bases = append(bases, r.oneOrMore(pair[1])...)
			continue
		}
		key := r.scalar(pair[0], "a key")
		if first, ok := fields[key]; ok {
			r.failf(pair[0], "%.80q is also set in line %d", key, first.key.Line)
		}
		fields[key] = field{pair[0], pair[1]}
	}
	for _, base := range bases {
		for key, f := range r.merged(base, what, depth+1) {
			if _, own := fields[key]; !own {
				fields[key] = f
			}
		}
	}
	return fields
}

// items returns the elements of a list, which may be absent or null.
func (r *reader) items(f field) []*yaml.Node {
	if f.value == nil {
		return nil
	}
	list := r.resolve(f.value)
	if list.Kind == yaml.SequenceNode {
		return list.Content
	}
	if !isNull(list) {
		r.failf(f.value, "%s must be a list, whose entries start with \"- \"", f.key.Value)
	}
	return nil
}

func (r *reader) oneOrMore(n *yaml.Node) []*yaml.Node {
	if list := r.resolve(n); list.Kind == yaml.SequenceNode {
		return list.Content
	}
	return []*yaml.Node{n}
}

func (r *reader) scalar(n *yaml.Node, what string) (text string) {
	switch target := r.resolve(n); {
	case r.stopped():
	case target.Kind != yaml.ScalarNode:
		r.failf(n, "%.80s must be a single value", what)
	case isNull(target):
		r.failf(n, "%.80s has no value; put text in quotes", what)
	case target.Style&yaml.TaggedStyle == 0 || target.ShortTag() == "!!str":
		return target.Value
	case target.ShortTag() != "!!binary" || target.Decode(&text) != nil:
		r.failf(n, "%.80s has the unsupported tag %.80q; put text that starts with ! in quotes", what, target.Tag)
	}
	return text
}

// text returns "" for an absent field.
func (r *reader) text(f field) string {
	if f.value == nil {
		return ""
	}
	return r.scalar(f.value, f.key.Value)
}

// texts accepts one value or a list.
func (r *reader) texts(f field) (all []string) {
	if f.value != nil {
		for _, n := range r.oneOrMore(f.value) {
			all = append(all, r.scalar(n, f.key.Value))
		}
	}
	return all
}

func (r *reader) required(entry *yaml.Node, fields map[string]field, key string) string {
	before := len(r.errs)
	text := r.text(fields[key])
	if text == "" && len(r.errs) == before {
		r.failf(entry, "%s is missing", key)
	}
	return text
}

func (r *reader) flag(f field) bool {
	text := r.text(f)
	if f.value != nil && !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false") {
		r.failf(f.value, "%s must be true or false, not %.40q", f.key.Value, text)
	}
	return strings.EqualFold(text, "true")
}

func (r *reader) count(f field, most int) int {
	n, err := count(r.text(f), most)
	if err != nil {
		r.failf(f.value, "%s: %v", f.key.Value, err)
	}
	return n
}

// settings returns canonical values. A list is joined with commas.
func (r *reader) settings(f field, canonical func(key, value string) (string, error)) map[string]string {
	if f.value == nil {
		return nil
	}
	fields, values := r.mapping(f.value, f.key.Value), make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		before := len(r.errs)
		text := strings.Join(r.texts(fields[key]), ",")
		if len(r.errs) > before || r.stopped() {
			continue
		}
		var err error
		if values[key], err = canonical(key, text); err != nil {
			r.failf(fields[key].key, "%.1000s", reason(err))
		}
	}
	return values
}
