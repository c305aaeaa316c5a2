package decode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
)

var (
	errNoSource = ops.Errorf(ops.NotFound, "no schema registry or schema directory is configured")
	errNoFile   = ops.Errorf(ops.NotFound, "the schema directory has no file with this ID")
)

// anyJSON stands for every JSON schema, because neither decoding nor reading a field depends on its text.
var anyJSON = schemas.Definition{Type: format.JSON, Text: "{}"}

// Options name the sources of schemas. All are optional.
type Options struct {
	Dir         string
	RegistryURL string
	UserInfo    string // user:password for the registry
	Network     network.Network
}

// source finds schemas in a directory, and then in a registry. Either may be nil.
type source struct {
	dir      fs.FS
	registry *schemas.Registry
}

func (o Options) open() (s source, err error) {
	if o.Dir != "" {
		if _, err := os.ReadDir(o.Dir); err != nil {
			return s, fmt.Errorf("schema directory: %w", err)
		}
		s.dir = os.DirFS(o.Dir)
	}
	if o.RegistryURL == "" {
		return s, nil
	}
	endpoint := schemas.Endpoint{URLs: []string{o.RegistryURL}, MaxResponse: schemas.MaxSchemaResponse, Network: o.Network}
	if o.UserInfo != "" {
		if endpoint.Login, err = schemas.BasicLogin(o.UserInfo); err != nil {
			return s, err
		}
	}
	s.registry, err = schemas.Open(endpoint)
	return s, err
}

// lookup names a schema. The subject selects the context of an id, and may be empty.
type lookup struct {
	field.Ref
	subject string
}

func lookupOf(ref field.Ref, topic string, part schemas.Part) lookup {
	if topic == "" {
		return lookup{Ref: ref}
	}
	return lookup{ref, part.Subject(topic)}
}

func (s source) load(ctx context.Context, ref lookup) (d schemas.Definition, err error) {
	if err = errNoSource; s.dir != nil {
		d, err = loadFile(s.dir, int(ref.ID))
	}
	if s.registry == nil || s.dir != nil && !errors.Is(err, errNoFile) {
		return d, err
	}
	v, err := s.registry.Written(ctx, ref.subject, int(ref.ID), ref.GUID.String())
	if err != nil || v.Format() == schemas.JSON {
		return anyJSON, err
	}
	return s.registry.Resolve(ctx, v.Schema)
}
