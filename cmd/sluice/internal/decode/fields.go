package decode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/internal/registry/field"
	"github.com/sluicelog/sluice/cmd/sluice/internal/registry/format"
	"github.com/sluicelog/sluice/log/selector"
)

// maxSearchBytes bounds the parsed schemas that one search keeps.
const maxSearchBytes = 16 << 20

// Schemas returns the registry's schemas for field() and key_field() in one search, which ends with ctx.
func (d *Decoder) Schemas(ctx context.Context) selector.Schemas {
	var mu sync.Mutex
	parsed, failed, bytes := map[field.Ref]*format.Schema{}, map[field.Ref]error{}, 0
	return field.Source(func(ref field.Ref) (*format.Schema, error) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case d == nil || d.registry == nil:
			return nil, errors.New("no schema registry is configured")
		case parsed[ref] != nil || failed[ref] != nil:
			return parsed[ref], failed[ref]
		case len(failed) >= maxFailures:
			return nil, fmt.Errorf("%d schema lookups have failed", maxFailures)
		}
		schema, err := d.registry.parse(ctx, ref)
		if err != nil {
			failed[ref] = err
			return nil, err
		}
		if bytes += schema.MemoryBytes(); bytes > maxSearchBytes {
			clear(parsed)
			bytes = schema.MemoryBytes()
		}
		parsed[ref] = schema
		return schema, nil
	})
}

func (r *registry) parse(ctx context.Context, ref field.Ref) (*format.Schema, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var found sr.SubjectSchema
	var err error
	if ref.ID == 0 {
		found, err = r.client.SchemaByGUID(ctx, ref.GUID.String())
	} else {
		found.Schema, err = r.client.SchemaByID(ctx, int(ref.ID))
	}
	if err != nil {
		return nil, registryError(err)
	}
	texts, err := r.references(ctx, found.Schema)
	if err != nil {
		return nil, err
	}
	var references []format.Reference
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		references = append(references, format.Reference{Name: name, Text: texts[name]})
	}
	return format.Parse(format.Type(found.Type.String()), found.Schema.Schema, references)
}
