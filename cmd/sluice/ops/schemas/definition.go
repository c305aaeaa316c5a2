package schemas

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Definition is a schema with the texts of its direct and indirect references.
type Definition struct {
	Type       format.Type
	Text       string
	References []format.Reference
}

// Bytes returns the size of the texts.
func (d Definition) Bytes() int {
	size := len(d.Text)
	for _, ref := range d.References {
		size += len(ref.Text)
	}
	return size
}

// Add adds a reference, unless that exceeds a limit.
func (d *Definition) Add(name, text string) error {
	if len(d.References) == format.MaxReferences || d.Bytes()+len(text) > format.MaxTotalBytes {
		return fmt.Errorf("the schema has more than %d references, or exceeds %d MiB with them", format.MaxReferences, format.MaxTotalBytes>>20)
	}
	d.References = append(d.References, format.Reference{Name: name, Text: text})
	return nil
}

// Parse parses the schema.
func (d Definition) Parse() (*format.Schema, error) {
	return format.Parse(d.Type, d.Text, d.References)
}

// Written returns the schema that a record of a subject names by its id, or if that is 0, by its GUID. Ids repeat in
// other contexts, so the registry prefers a context in which the subject has the id.
func (r *Registry) Written(ctx context.Context, subject string, id int, guid string) (Version, error) {
	path, name := fmt.Sprint("/schemas/ids/", id), fmt.Sprint("id ", id)
	if id == 0 {
		path, name = "/schemas/guids/"+segment(guid), "GUID "+guid
	}
	if subject != "" {
		path += "?subject=" + url.QueryEscape(subject)
	}
	v, err := get[Version](ctx, r, path)
	if v.ID, v.References = cmp.Or(id, v.ID), v.qualifiedReferences(); err != nil {
		return v, fmt.Errorf("schema %s: %w", name, err)
	}
	return v, nil
}

// qualifiedReferences places each reference that names no context in the version's own.
func (v Version) qualifiedReferences() []sr.SchemaReference {
	references := slices.Clone(v.References)
	for i, ref := range references {
		if !strings.HasPrefix(ref.Subject, ":.") {
			references[i].Subject = contextOf(v.Subject) + ref.Subject
		}
	}
	return references
}

// Resolve fetches the references of a schema.
func (r *Registry) Resolve(ctx context.Context, s Schema) (d Definition, err error) {
	if d.Type, err = format.ParseType(s.Type); err != nil {
		return d, err
	}
	if d.Text = s.Text; len(d.Text) > format.MaxSchemaBytes {
		return d, format.ErrTooLarge
	}
	seen := map[string]bool{}
	for queue := s.References; len(queue) > 0; queue = queue[1:] {
		ref := queue[0]
		if seen[ref.Name] {
			continue
		}
		seen[ref.Name] = true
		v, err := r.Version(ctx, ref.Subject, ref.Version)
		if err != nil {
			// The schema itself exists, so the error must not be of kind NotFound.
			return d, ops.Errorf(ops.Failed, "reference %.100q: %v", ref.Name, err)
		}
		if err := d.Add(ref.Name, v.Text); err != nil {
			return d, err
		}
		queue = append(queue, v.qualifiedReferences()...)
	}
	return d, nil
}

// PatternWarning returns a warning if a schema has a pattern that validation cannot evaluate, and otherwise "".
func (r *Registry) PatternWarning(ctx context.Context, s Schema) string {
	if s.Type != JSON {
		return ""
	}

	parsed, err := r.parse(ctx, s)
	if err != nil || parsed.UnsupportedPattern() == "" {
		return ""
	}
	return fmt.Sprintf("Sluice cannot evaluate the pattern %.100q, so payload validation and \"sluice produce\" with this schema "+
		"reject every record that it applies to; remove backreferences, possessive quantifiers and large repeat counts from it",
		parsed.UnsupportedPattern())
}

// Reserve waits for the memory to parse the schema.
func (d Definition) Reserve(ctx context.Context) (memory.Reservation, error) {
	return memory.Parsing.ReserveFor(ctx, format.ParseCost(d.Type, d.Text, d.References))
}
