package catalog

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/schema/format"
)

// maxCacheBytes bounds the estimated memory of the cached schemas.
const maxCacheBytes = 64 << 20

// ErrUnknown means that the registry has no schema with an id or GUID.
var ErrUnknown = errors.New("the schema is not registered")

// Catalog is a cache of parsed schemas. It is safe for concurrent use.
type Catalog struct {
	image     func() *meta.Image
	refresher refresher
	rechecked sync.Map // from key to whether the definition parses

	mu      sync.Mutex
	entries map[key]*list.Element
	recent  list.List // of *entry, most recently used first
	bytes   int
}

type key struct {
	context string
	id      int32
}

type entry struct {
	key    key
	bytes  int // guarded by Catalog.mu
	once   sync.Once
	parsed atomic.Bool
	schema *format.Schema
	err    error
}

// New returns an empty catalog. refresh must call done once image returns everything that was committed before the call.
func New(image func() *meta.Image, refresh func(done func(error))) *Catalog {
	return &Catalog{image: image, refresher: refresher{start: refresh}, entries: make(map[key]*list.Element)}
}

// Schemas returns the registry's state in the local image.
func (c *Catalog) Schemas() *meta.Schemas { return c.image().Schemas() }

// Local returns the schema of the default context with an id, or if that is 0, the schema with a GUID. It includes
// hidden definitions and does not refresh, so ErrUnknown may only mean that this broker lags.
func (c *Catalog) Local(id int32, guid format.GUID) (*format.Schema, error) {
	s := c.Schemas()
	d := s.ByID("", id)
	if id == 0 {
		d = s.ByGUID(meta.SchemaGUID(guid))
	}
	if d == nil {
		return nil, ErrUnknown
	}
	return c.Compile(s, d)
}

// Find is Local with a refresh before it returns ErrUnknown.
func (c *Catalog) Find(ctx context.Context, id int32, guid format.GUID) (*format.Schema, error) {
	if schema, err := c.Local(id, guid); !errors.Is(err, ErrUnknown) {
		return schema, err
	}
	if err := c.AwaitRefresh(ctx); err != nil {
		return nil, err
	}
	return c.Local(id, guid)
}

// forReaders owns the parsing for filters and indexes, which serve many clients at once.
var forReaders = memory.WithOwner(context.Background(), memory.OwnerOf("Broker:fields", netip.Addr{}))

// Compile returns the parsed form of a definition of s. It returns memory.ErrFull if parsing finds no memory in time.
func (c *Catalog) Compile(s *meta.Schemas, d *meta.Schema) (*format.Schema, error) {
	return c.For(forReaders)(s, d)
}

// For returns Compile for the work of a request.
func (c *Catalog) For(ctx context.Context) func(*meta.Schemas, *meta.Schema) (*format.Schema, error) {
	return func(s *meta.Schemas, d *meta.Schema) (*format.Schema, error) {
		if e := c.cached(key{d.Context, d.ID}); e != nil && e.parsed.Load() {
			return e.schema, e.err
		}
		cost, err := Cost(s, d)
		if err != nil {
			return nil, err
		}
		// Waiting within the entry would block callers that already hold memory.
		reserved, err := memory.Parsing.ReserveFor(ctx, cost)
		if err != nil {
			return nil, err
		}
		defer reserved.Release()
		return c.Covered(s, d)
	}
}

// Covered is Compile for a caller that holds the definition's Cost in memory.Parsing.
func (c *Catalog) Covered(s *meta.Schemas, d *meta.Schema) (*format.Schema, error) {
	e := c.entry(key{d.Context, d.ID})
	e.once.Do(func() {
		e.schema, e.err = Parse(s, d)
		c.settle(e)
		e.parsed.Store(true)
	})
	return e.schema, e.err
}

func (c *Catalog) cached(k key) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[k]
	if element == nil {
		return nil
	}
	c.recent.MoveToFront(element)
	return element.Value.(*entry)
}

func (c *Catalog) entry(k key) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[k]
	if element == nil {
		element = c.recent.PushFront(&entry{key: k})
		c.entries[k] = element
	}
	c.recent.MoveToFront(element)
	return element.Value.(*entry)
}

// settle charges a parsed entry to the cache, and evicts the entries that were used longest ago.
func (c *Catalog) settle(e *entry) {
	const errorBytes = 4 << 10
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[e.key]
	switch {
	case element == nil || element.Value != e: // evicted while it was parsed
		return
	case errors.Is(e.err, ErrMissingReference): // the reference may be imported later
		c.evict(element)
		return
	case e.err != nil:
		e.bytes = errorBytes
	default:
		e.bytes = e.schema.MemoryBytes()
	}
	c.recent.MoveToFront(element)
	for c.bytes += e.bytes; c.bytes > maxCacheBytes && c.recent.Len() > 1; {
		c.evict(c.recent.Back())
	}
}

func (c *Catalog) evict(element *list.Element) {
	e := c.recent.Remove(element).(*entry)
	delete(c.entries, e.key)
	c.bytes -= e.bytes
}

// ErrMissingReference is wrapped by the error for a reference to a version that does not exist.
var ErrMissingReference = errors.New("a referenced schema does not exist")

// Parse parses a definition with its references in s, without the cache. The definition need not be registered. The
// caller must hold its Cost in memory.Parsing.
func Parse(s *meta.Schemas, d *meta.Schema) (*format.Schema, error) {
	t, err := format.ParseType(d.Type)
	if err != nil {
		return nil, err
	}
	references, err := referencesOf(s, d)
	if err != nil {
		return nil, err
	}
	return format.Parse(t, d.Text, references)
}

// Cost estimates the memory that Parse needs, and fails if the broker cannot afford that even once.
func Cost(s *meta.Schemas, d *meta.Schema) (int, error) {
	affordable := 6 // times memory.MaxDecoded; at most a third of the estimate is in use at once
	if format.Type(d.Type) == format.JSON {
		affordable *= 2 // Its references are parsed one at a time.
	}
	references, _ := referencesOf(s, d) // After an error nothing is parsed.
	cost := format.ParseCost(format.Type(d.Type), d.Text, references)
	if cost/affordable > memory.MaxDecoded() {
		return 0, fmt.Errorf("%w: parsing it with its references needs a sluice.memory.limit.bytes of %d MiB", format.ErrTooLarge, cost/affordable>>17+1)
	}
	return cost, nil
}

func referencesOf(s *meta.Schemas, d *meta.Schema) ([]format.Reference, error) {
	type visit struct {
		name   string
		schema *meta.Schema
	}
	var references []format.Reference
	seen := make(map[visit]bool)
	for queue := []*meta.Schema{d}; len(queue) > 0; queue = queue[1:] {
		for _, r := range queue[0].References {
			target := s.Referenced(queue[0], r)
			switch {
			case target == nil:
				return nil, fmt.Errorf("%w: version %d of subject %.260q", ErrMissingReference, r.Version, r.Subject)
			case seen[visit{r.Name, target}]:
				continue
			case len(references) == format.MaxReferences:
				return nil, fmt.Errorf("the schema has more than %d direct and indirect references", format.MaxReferences)
			}
			seen[visit{r.Name, target}] = true
			references, queue = append(references, format.Reference{Name: r.Name, Text: target.Text}), append(queue, target)
		}
	}
	return references, nil
}
