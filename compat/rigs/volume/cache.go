package volume

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// sectorBytes is the unit that a power loss keeps or drops.
	sectorBytes = 512
	// flushTime is the time in which a power loss finds a flush incomplete.
	flushTime = time.Millisecond
)

// Loss says what a power loss leaves of the writes since the last flush.
type Loss struct {
	// Kept is the probability that a sector survives a write, from 0 to 1.
	Kept float64
	Seed uint64
}

// overwritten is the content that a block had before a write.
type overwritten struct {
	block   int64
	content []byte
}

// cache is a volatile write cache. Writes reach the memory at once, and the cache remembers how to undo them.
type cache struct {
	memory *sparseMemory

	mu        sync.Mutex
	unflushed []overwritten    // oldest first
	flushed   int              // how many entries have left unflushed
	survivors map[int64][]byte // while the power is off: the durable content of each block that may differ from the memory
	held      chan struct{}    // if set, flushes wait until it is closed
}

// change runs a write or a discard of the range [from, to).
func (c *cache) change(from, to int64, discards bool, apply func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for block := from / deviceBlock; block*deviceBlock < to; block++ {
		switch {
		case discards && !c.memory.written(block):
		case c.survivors == nil:
			c.unflushed = append(c.unflushed, overwritten{block: block, content: c.content(block)})
		case c.survivors[block] == nil:
			c.survivors[block] = c.content(block)
		}
	}
	apply()
}

func (c *cache) content(block int64) []byte {
	content := make([]byte, deviceBlock)
	c.memory.read(content, block*deviceBlock)
	return content
}

// flush makes the writes durable that were complete when it began.
func (c *cache) flush() {
	c.mu.Lock()
	covered := c.flushed + len(c.unflushed)
	c.mu.Unlock()

	time.Sleep(flushTime)

	c.mu.Lock()
	c.forget(covered - c.flushed)
	held := c.held
	c.mu.Unlock()

	if held != nil {
		<-held
	}
}

// forget drops the oldest n entries of unflushed.
func (c *cache) forget(n int) {
	if n > 0 {
		c.unflushed = slices.Delete(c.unflushed, 0, n)
		c.flushed += n
	}
}

// cut decides what survives. No flush returns until release, and no later write is durable until restore.
func (c *cache) cut(loss Loss) {
	c.mu.Lock()
	defer c.mu.Unlock()

	versions := map[int64][][]byte{}
	for _, o := range c.unflushed {
		versions[o.block] = append(versions[o.block], o.content)
	}
	c.forget(len(c.unflushed))

	rng := rand.New(rand.NewPCG(loss.Seed, 0))
	c.survivors = map[int64][]byte{}
	for _, block := range slices.Sorted(maps.Keys(versions)) {
		durable := versions[block][0]
		for _, later := range append(versions[block][1:], c.content(block)) {
			for at := 0; at < deviceBlock; at += sectorBytes {
				if rng.Float64() < loss.Kept {
					copy(durable[at:at+sectorBytes], later[at:])
				}
			}
		}
		c.survivors[block] = durable
	}
	c.held = make(chan struct{})
}

// release lets flushes return, without any effect until restore.
func (c *cache) release() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.held != nil {
		close(c.held)
		c.held = nil
	}
}

// restore returns the memory to what survived the cut.
func (c *cache) restore() {
	c.mu.Lock()
	defer c.mu.Unlock()

	for block, content := range c.survivors {
		c.memory.write(content, block*deviceBlock)
	}
	c.survivors = nil
}
