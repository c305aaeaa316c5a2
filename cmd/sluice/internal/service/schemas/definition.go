package schemas

import (
	"context"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/format"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/kafkaproto/memory"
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
			return d, service.Errorf(service.Failed, "reference %.100q: %v", ref.Name, err)
		}
		if err := d.Add(ref.Name, v.Text); err != nil {
			return d, err
		}
		queue = append(queue, v.References...)
	}
	return d, nil
}

// Reserve waits for the memory to parse the schema.
func (d Definition) Reserve(ctx context.Context) (memory.Reservation, error) {
	return memory.Parsing.ReserveFor(ctx, format.ParseCost(d.Type, d.Text, d.References))
}
