package demo

import (
	"context"
	"embed"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

//go:embed schemas
var files embed.FS

// encoders has an entry for each topic with a schema.
type encoders map[string]schemas.Encoders

// registerSchemas registers the files in the order of their names, which start with their ids. It returns nil if the
// registry is disabled or read-only.
func registerSchemas(ctx context.Context, urls []string) (encoders, error) {
	if len(urls) == 0 {
		return nil, nil
	}
	registry, err := schemas.Open(schemas.Endpoint{URLs: urls, Timeout: setupTimeout})
	if err != nil {
		return nil, err
	}
	defer registry.Close()
	all := encoders{}
	for _, s := range []struct{ file, topic, format string }{
		{"1-payment.avsc", "payments", schemas.Avro}, {"2-shipment.proto", "shipments", schemas.Protobuf},
		{"3-customer.json", "customers", schemas.JSON}, {"4-payment.avsc", "payments", schemas.Avro},
	} {
		text, err := files.ReadFile("schemas/" + s.file)
		if err != nil {
			return nil, err
		}
		_, err = registry.Register(ctx, schemas.Value.Subject(s.topic), schemas.Schema{Type: s.format, Text: string(text)}, false)
		if ops.KindOf(err) == ops.Conflict {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if all[s.topic], err = registry.Encoders(ctx, s.topic, schemas.Choice{Part: schemas.Value, Schema: "latest"}); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// HasSchemas reports whether the shop encodes its records with schemas. Otherwise they are plain JSON.
func (s *Shop) HasSchemas() bool { return s.encoders != nil }
