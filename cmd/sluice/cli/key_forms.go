package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/keyforms"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// keyMapper returns a mapper that connects to the cluster's registry once it needs a schema.
func (e *env) keyMapper(topic string) (_ *keyforms.Mapper, closeRegistry func()) {
	open, closeRegistry := e.lazyRegistry()
	return &keyforms.Mapper{Topic: topic, Registry: open}, closeRegistry
}

func (e *env) sampleKeys(m *keyforms.Mapper, c *ops.Client) {
	const limit = 10 * time.Second // The search that follows reports an unavailable partition.
	ctx, cancel := context.WithTimeout(e.ctx, min(e.timeout, limit))
	defer cancel()
	m.Sample(ctx, c)
}

// searchKey is search for a key that is given as text. Every key with a schema prints as JSON. A number or a word is
// more often a plain key, so it is mapped only if it is not found.
func (e *env) searchKey(ctx context.Context, c *client, q ask.Query, show *foundPrinter) (*ask.Answer, error) {
	var plain *ask.Answer
	if !keyforms.IsStructured(q.Value) {
		var err error
		if plain, err = e.search(ctx, c, q, show); err != nil || len(plain.Records) > 0 {
			return plain, err
		}
	}

	mapper, closeRegistry := e.keyMapper(q.Topic)
	defer closeRegistry()
	if named := show.decoder.schemas; named != nil && named.Registry() != nil {
		mapper.Registry = func() (*schemas.Registry, error) { return named.Registry(), nil }
	}
	if plain != nil && !mapper.MayMap(ctx, q.Value) {
		return plain, nil
	}
	e.sampleKeys(mapper, c.service())
	forms, err := mapper.LookupForms(q.Value)
	switch {
	case errors.Is(err, keyforms.ErrNoMatch): // Then no record is the right result.
		e.warn("key %q: %v", q.Value, keyforms.ErrNoMatch)
	case err != nil && plain == nil:
		return e.searchDespite(ctx, c, q, show, err)
	case err != nil:
		return nil, err
	}

	switch {
	case len(forms) > 1:
		return e.searchForms(ctx, c, q, forms, show)
	case plain != nil:
		return plain, nil
	}
	return e.search(ctx, c, q, show)
}

// searchDespite looks up a plain key whose other forms are uncertain. It fails with the doubt unless it finds a record.
func (e *env) searchDespite(ctx context.Context, c *client, q ask.Query, show *foundPrinter, doubt error) (*ask.Answer, error) {
	plain, err := e.search(ctx, c, q, show)
	if err != nil {
		return nil, err
	}
	if len(plain.Records) == 0 {
		return nil, doubt
	}
	e.warn("the result has only the records whose key is exactly this text: %v", doubt)
	return plain, nil
}

// searchForms merges the lookups for several forms of a key.
func (e *env) searchForms(ctx context.Context, c *client, q ask.Query, forms [][]byte, show *foundPrinter) (*ask.Answer, error) {
	whole, err := keyforms.Find(q, forms, func(q ask.Query) (*ask.Answer, error) { return e.search(ctx, c, q, nil) })
	if err != nil {
		return nil, err
	}
	if q.Limit > 0 && len(whole.Records) > q.Limit {
		whole.Records = slices.Clip(whole.Records[:q.Limit])
	}
	if q.Latest {
		return whole, nil
	}
	return whole, show.page(whole)
}
