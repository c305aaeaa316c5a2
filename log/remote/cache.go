package remote

import (
	"container/list"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

// How long an entry is safe from eviction.
const (
	// keepUnread gives the reader that asked for an entry time to return for it.
	keepUnread = 5 * time.Second
	// keepUsed covers a reader that takes an entry in several steps, or needs several entries at once.
	keepUsed = 200 * time.Millisecond
	// keepAhead protects read-ahead from other read-ahead. It gives way to any download that a reader waits for.
	keepAhead = 30 * time.Second
	// keepPinned is how long a response that its client does not read may block other readers. Clients time out by then.
	keepPinned = 30 * time.Second
	// keepFailure is how long the readers of a failed download get its error.
	keepFailure = 2 * time.Second
)

// entryCost is charged for each entry in addition to its content.
const entryCost = 1 << 10

type kind uint8

const (
	manifestKind kind = iota
	tableKind
	postingsKind
	filtersKind
	chunkKind
)

// key identifies a manifest or a section of an object. Both are immutable.
type key struct {
	partition bucket.Partition
	name      bucket.Name
	kind      kind
	n         int // of a chunk or a page of postings
}

// content is a verified download. Its kind determines the field that is set.
type content struct {
	manifest *manifest
	table    *table
	batches  batches
	data     []byte
}

// entry is content that is wanted, being downloaded or cached, or the failure of its download.
type entry struct {
	key
	pool *pool
	cost int64 // in the pool, from the start of the download
	// content is nil before the download and after the eviction. Responses read it without the lock.
	content atomic.Pointer[content]
	err     error

	waiters  []func()
	since    time.Duration // when the first waiter arrived
	asked    time.Duration // when a reader last wanted it
	ended    bool
	ahead    bool // no reader has wanted it yet
	streamed bool // it was read ahead, so its reader is sequential

	keep, pinnedUntil time.Duration
	pins              int
	place             *list.Element // in the pool, once the download has ended
}

// evictable reports whether the entry may make room for a download. A demanded one has a waiting reader.
func (e *entry) evictable(now time.Duration, demanded bool) bool {
	return (now >= e.keep || demanded && e.ahead) && (e.pins == 0 || demanded && now >= e.pinnedUntil)
}

// pool is a part of the cache with its own capacity and queue.
type pool struct {
	capacity, used int64
	recent         list.List // of *entry, least recently used first
	queue          []*download
}

// cache is the entries in memory. It has no clock and no lock.
type cache struct {
	entries map[key]*entry
	// Chunks and filters cannot evict the tables that describe them, and the manifests that retention loads cannot delay
	// either. The pool for entries that exceed their own holds one.
	records, tables, manifests, oversized pool
}

func (c *cache) init(capacity int64) {
	c.entries = make(map[key]*entry)
	c.records.capacity, c.tables.capacity, c.manifests.capacity, c.oversized.capacity = capacity/4*3, capacity/8, capacity/8, 1
}

func (c *cache) pools() [4]*pool {
	return [...]*pool{&c.tables, &c.records, &c.oversized, &c.manifests}
}

// newEntry returns an entry that is not yet in the cache.
func (c *cache) newEntry(k key, cost int64) *entry {
	e := &entry{key: k, pool: &c.tables, cost: cost + entryCost}
	if k.kind >= filtersKind {
		e.pool = &c.records
	} else if k.kind == manifestKind {
		e.pool = &c.manifests
	}
	if e.cost > e.pool.capacity {
		e.pool, e.cost = &c.oversized, 1
	}
	return e
}

// remove drops an entry whose download has ended.
func (c *cache) remove(e *entry) {
	e.pool.recent.Remove(e.place)
	e.pool.used -= e.cost
	e.place = nil
	e.content.Store(nil)
	delete(c.entries, e.key)
}

// settle puts an entry whose download has ended in its pool, at its final cost.
func (c *cache) settle(e *entry, cost int64, keep time.Duration) {
	e.pool.used += cost - e.cost
	e.cost, e.keep, e.ended, e.place = cost, keep, true, e.pool.recent.PushBack(e)
}

// room returns how much of want a download could reserve in a pool.
func (c *cache) room(p *pool, want int64, now time.Duration, demanded bool) int64 {
	free := p.capacity - p.used
	for at := p.recent.Front(); at != nil && free < want; at = at.Next() {
		if e := at.Value.(*entry); e.evictable(now, demanded) {
			free += e.cost
		}
	}
	return min(free, want)
}

// reserve takes n bytes for which there is room. It evicts read-ahead and pinned entries last.
func (c *cache) reserve(p *pool, n int64, now time.Duration) {
	p.used += n
	for _, demanded := range []bool{false, true} {
		for at := p.recent.Front(); at != nil && p.used > p.capacity; {
			e := at.Value.(*entry)
			if at = at.Next(); e.evictable(now, demanded) {
				c.remove(e)
			}
		}
	}
}
