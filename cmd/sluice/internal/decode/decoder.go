package decode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	maxCached      = 256
	maxFailures    = 32 // per retryAfter
	maxReferences  = 100
	maxSchemaBytes = 1 << 20
	retryAfter     = 10 * time.Second
	lookupTimeout  = 5 * time.Second
)

var (
	errNoSource = errors.New("no schema registry or schema directory is configured")
	errNoFile   = errors.New("the schema directory has no file with this ID")
)

// Options name the sources of schemas. All are optional.
type Options struct {
	Dir         string
	RegistryURL string
	UserInfo    string // user:password for the registry
}

// Decoder decodes values and caches their schemas.
type Decoder struct {
	dir      string
	registry *registry
	loading  chan struct{} // held during a lookup

	mu       sync.Mutex
	codecs   map[int]codec
	failures map[int]error // until retryAt
	outage   error         // set until retryAt after a timeout, so that other IDs do not wait too
	retryAt  time.Time
}

// New validates the options. It does not contact the registry.
func New(o Options) (*Decoder, error) {
	d := &Decoder{dir: o.Dir, loading: make(chan struct{}, 1), codecs: map[int]codec{}, failures: map[int]error{}}
	if o.Dir != "" {
		if _, err := os.ReadDir(o.Dir); err != nil {
			return nil, fmt.Errorf("schema directory: %w", err)
		}
	}
	var err error
	if o.RegistryURL != "" {
		d.registry, err = newRegistry(o)
	}
	return d, err
}

// Close closes the connections to the registry.
func (d *Decoder) Close() {
	if d.registry != nil {
		d.registry.transport.CloseIdleConnections()
	}
}

func (d *Decoder) codec(ctx context.Context, id int) (codec, error) {
	if d.dir == "" && d.registry == nil {
		return nil, errNoSource
	}
	if c, err := d.cached(id); c != nil || err != nil {
		return c, err
	}
	select {
	case d.loading <- struct{}{}:
		defer func() { <-d.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c, err := d.cached(id); c != nil || err != nil {
		return c, err
	}
	c, err := d.load(ctx, id)
	if ctx.Err() == nil {
		d.store(id, c, err)
	}
	return c, err
}

// cached returns nil and no error if the ID should be looked up.
func (d *Decoder) cached(id int) (codec, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.codecs[id] != nil:
		return d.codecs[id], nil
	case clock.System.Now().After(d.retryAt):
		clear(d.failures)
		d.outage = nil
	case d.failures[id] != nil:
		return nil, d.failures[id]
	case len(d.failures) >= maxFailures:
		return nil, fmt.Errorf("%d schema lookups have failed; lookups resume within %v", maxFailures, retryAfter)
	}
	return nil, d.outage
}

func (d *Decoder) store(id int, c codec, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			d.outage = err
		}
		if len(d.failures) == 0 || d.outage != nil {
			d.retryAt = clock.System.Now().Add(retryAfter)
		}
		d.failures[id] = err
		return
	}
	for other := range d.codecs {
		if len(d.codecs) < maxCached {
			break
		}
		delete(d.codecs, other)
	}
	d.codecs[id] = c
}

func (d *Decoder) load(ctx context.Context, id int) (codec, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if d.dir != "" {
		if c, err := loadFile(ctx, os.DirFS(d.dir), id); d.registry == nil || !errors.Is(err, errNoFile) {
			return c, err
		}
	}
	return d.registry.load(ctx, id)
}
