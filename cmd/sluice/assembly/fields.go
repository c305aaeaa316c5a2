package assembly

import (
	"errors"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/field"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/format"
)

var errNoMetadata = errors.New("the broker is starting")

// schemaOf is the source of the store's schemas. The store opens before the metadata.
func (b *Broker) schemaOf(ref field.Ref) (*format.Schema, error) {
	if schemas := b.schemas.Load(); schemas != nil {
		return schemas.Local(ref.ID, ref.GUID)
	}
	return nil, errNoMetadata
}

// AwaitedSchemas names the schemas that filters, lookups and indexes are waiting for, or returns "".
func (b *Broker) AwaitedSchemas() string { return b.fields.Note() }
