package decode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

const (
	maxKnown      = 16 * maxCached
	maxFailures   = 32 // per retryAfter, for keys and for values
	retryAfter    = 10 * time.Second
	lookupTimeout = 5 * time.Second
)

// Decoder decodes values and caches their schemas.
type Decoder struct {
	source  source
	cache   *cache
	loading chan struct{} // held during a lookup

	mu    sync.Mutex
	known map[lookup]digest
	// Binary keys can look like any number of IDs, which must not stop the lookups for values.
	keys, values failures
}

// failures are the lookups that have failed recently.
type failures struct {
	all     map[lookup]error // until retryAt
	last    error
	retryAt time.Time
}

// New validates the options. It does not contact the registry.
func New(o Options) (*Decoder, error) {
	s, err := o.open()
	return newDecoder(s, &cache{all: map[digest]*compiled{}}), err
}

func newDecoder(s source, c *cache) *Decoder {
	return &Decoder{source: s, cache: c, loading: make(chan struct{}, 1), known: map[lookup]digest{}}
}

// Or returns d if it has a registry. Otherwise it returns a decoder that uses d's directory and the given registry. That
// decoder reads every schema from the registry at least once, so the permissions of the registry's user apply.
func (d *Decoder) Or(registry *schemas.Registry) *Decoder {
	if d.source.registry != nil {
		return d
	}
	return newDecoder(source{d.source.dir, registry}, d.cache)
}

// Registry returns the decoder's registry, or nil.
func (d *Decoder) Registry() *schemas.Registry { return d.source.registry }

// Close closes the connections to the registry.
func (d *Decoder) Close() {
	if d.source.registry != nil {
		d.source.registry.Close()
	}
}

// Fields returns the schemas for a filter's field() and key_field(). Like a broker, it uses the default context.
func (d *Decoder) Fields(ctx context.Context) selector.Schemas {
	return field.Source(func(ref field.Ref) (*format.Schema, error) {
		c, err := d.schema(ctx, lookup{Ref: ref}, &d.values)
		if err != nil {
			return nil, err
		}
		return c.parsed()
	})
}

func (d *Decoder) schema(ctx context.Context, ref lookup, failed *failures) (*compiled, error) {
	if c, err := d.cached(ref, failed); c != nil || err != nil {
		return c, err
	}
	select {
	case d.loading <- struct{}{}:
		defer func() { <-d.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c, err := d.cached(ref, failed); c != nil || err != nil {
		return c, err
	}
	c, key, err := d.load(ctx, ref)
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		if len(d.known) >= maxKnown {
			clear(d.known)
		}
		d.known[ref] = key
	case ctx.Err() == nil:
		failed.add(ref, err)
	}
	return c, err
}

// cached returns nil and no error if the ID should be looked up.
func (d *Decoder) cached(ref lookup, failed *failures) (*compiled, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.cache.get(d.known[ref]); c != nil {
		return c, nil
	}
	return nil, failed.check(ref)
}

func (d *Decoder) load(ctx context.Context, ref lookup) (c *compiled, key digest, err error) {
	// The references of a schema are loaded in sequence.
	limit := lookupTimeout + (format.MaxReferences * roundtrip.Of(ctx)).Truncate(time.Second)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	definition, err := d.source.load(ctx, ref)
	if err != nil {
		if ctx.Err() != nil { // A registry in this process reports the deadline as an error of its own.
			err = fmt.Errorf("the schema registry did not respond within %v: %w", limit, ctx.Err())
		}
		return nil, key, err
	}
	key = digestOf(definition)
	if c = d.cache.get(key); c != nil {
		return c, key, nil
	}
	reserved, err := definition.Reserve(ctx)
	if err != nil {
		return nil, key, err
	}
	defer reserved.Release()
	c, err = d.cache.compile(key, definition)
	return c, key, err
}

// check returns the reason not to look an ID up. After a timeout, other IDs do not wait too.
func (f *failures) check(ref lookup) error {
	switch {
	case len(f.all) == 0:
	case clock.System.Now().After(f.retryAt):
		*f = failures{}
	case f.all[ref] != nil:
		return f.all[ref]
	case errors.Is(f.last, context.DeadlineExceeded):
		return f.last
	case len(f.all) >= maxFailures:
		return fmt.Errorf("%d schema lookups have failed, and lookups resume within %v; the last error: %w", maxFailures, retryAfter, f.last)
	}
	return nil
}

func (f *failures) add(ref lookup, err error) {
	if f.all == nil || errors.Is(err, context.DeadlineExceeded) {
		f.retryAt = clock.System.Now().Add(retryAfter)
	}
	if f.all == nil {
		f.all = map[lookup]error{}
	}
	f.all[ref], f.last = err, err
}
