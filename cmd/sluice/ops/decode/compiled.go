package decode

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/log/schema/format"
)

const (
	maxCached = 256
	// maxCachedText bounds the texts of the cached schemas. Their compiled forms are some tens of times larger.
	maxCachedText = 4 << 20
)

// digest identifies a definition.
type digest [sha256.Size]byte

func digestOf(d schemas.Definition) digest {
	h := sha256.New()
	fmt.Fprintf(h, "%s %d %s", d.Type, len(d.Text), d.Text)
	for _, ref := range d.References {
		fmt.Fprintf(h, "%q %d %s", ref.Name, len(ref.Text), ref.Text)
	}
	return digest(h.Sum(nil))
}

// compiled is a schema that is ready for use.
type compiled struct {
	codec codec
	// parsed is what filters need.
	parsed    func() (*format.Schema, error)
	textBytes int
}

func compile(d schemas.Definition) (c *compiled, err error) {
	c = &compiled{codec: jsonCodec{}, parsed: sync.OnceValues(d.Parse), textBytes: d.Bytes()}
	if d.Type == format.JSON {
		return c, nil
	}
	parsed, err := c.parsed()
	if err == nil && d.Type == format.Avro {
		c.codec = avroCodec{parsed.Avro()}
	} else if err == nil {
		c.codec, err = newProtobufCodec(parsed)
	}
	return c, err
}

// cache holds compiled schemas by their content. Callers with different permissions can share it, because only a caller
// that has read a definition knows its digest.
type cache struct {
	compiling sync.Mutex // bounds the memory that compilers use

	mu        sync.Mutex
	all       map[digest]*compiled
	textBytes int
}

func (c *cache) get(key digest) *compiled {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[key]
}

func (c *cache) compile(key digest, d schemas.Definition) (*compiled, error) {
	c.compiling.Lock()
	defer c.compiling.Unlock()
	if found := c.get(key); found != nil {
		return found, nil
	}
	added, err := compile(d)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.textBytes += added.textBytes
	for other, evicted := range c.all {
		if len(c.all) < maxCached && c.textBytes <= maxCachedText {
			break
		}
		c.textBytes -= evicted.textBytes
		delete(c.all, other)
	}
	c.all[key] = added
	return added, nil
}
