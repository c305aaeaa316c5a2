package remote

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/vfs"
)

// CacheDir is the directory of the filter cache in the data directory. Kafka has the same name for its index cache.
const CacheDir = "remote-log-index-cache"

// Options configure a Reader. Only Store is required.
type Options struct {
	Store  bucket.Store
	Clock  clock.Clock
	Logger *slog.Logger
	// FS and Dir hold the cache of filters. The Reader owns Dir, and removes it. Without them, filters are only in memory.
	FS  vfs.FS
	Dir string
	// Go runs a download in place of a goroutine, in a simulation.
	Go func(func())
	// MemoryBytes replaces the cache's part of the memory budget.
	MemoryBytes int64
}

// Limits are the dynamic settings of a Reader.
type Limits struct {
	// FetchBytesPerSec limits the downloads of records. Zero means no limit.
	FetchBytesPerSec int64
	// IndexCacheBytes bounds the filters on disk. It is 1 GiB until SetLimits is called.
	IndexCacheBytes int64
}

// Stats describe the downloads of a Reader.
type Stats struct {
	// Requests counts GET requests, Errors those that failed, and Bytes what they received.
	Requests, Errors, Bytes int64
	// Active downloads are running. Queued ones wait for memory, a free place or the rate limit.
	Active, Queued int
	// MemoryBytes and DiskBytes are the sizes of the two caches.
	MemoryBytes, DiskBytes int64
	BadObjects             int
}

type counters struct{ requests, errors, bytes atomic.Int64 }

// Reader serves the reads of all partitions of a broker from object storage.
type Reader struct {
	loader  loader
	filters filterFiles
	health  health
}

// NewReader does no I/O. Close must follow.
func NewReader(o Options) *Reader {
	o.Clock, o.Logger = cmp.Or(o.Clock, clock.System), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Dir == "" {
		o.FS = nil
	}
	r := &Reader{
		filters: filterFiles{fs: o.FS, dir: o.Dir, logger: o.Logger, limit: 1 << 30},
		health:  health{logger: o.Logger, clock: o.Clock, quietUntil: math.MinInt64, partitions: make(map[bucket.Partition]*attached)},
	}
	l := &r.loader
	l.Options, l.finished, l.created = o, r.health.note, o.Clock.Steady()
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.cache.init(cmp.Or(o.MemoryBytes, memory.RemoteCacheBytes()))
	return r
}

// SetLimits applies to later downloads, and shrinks the cache of filters at once.
func (r *Reader) SetLimits(to Limits) {
	r.loader.setRate(to.FetchBytesPerSec)
	r.filters.setLimit(to.IndexCacheBytes)
}

// Attach makes a partition's list read the objects of a pointer below its local segments. A pointer that is not Tiered
// detaches it. Attach never waits: the first read that needs the manifest loads it.
func (r *Reader) Attach(list *segments.List, p bucket.Partition, to bucket.Pointer) {
	if to.State != bucket.Tiered || to.Manifest == (bucket.Name{}) {
		r.health.detach(p)
		list.SetRemote(nil)
		return
	}
	objects := &pointed{reader: r, partition: p, to: to}
	hasBad := r.health.attach(p, to.Manifest)
	list.SetRemote(objects)
	if hasBad { // the new manifest shows whether they were replaced
		r.loader.readAhead(objects.download())
	}
}

// CachedManifest returns the manifest of a pointer if reads have left it in the cache, or nil.
func (r *Reader) CachedManifest(p bucket.Partition, to bucket.Pointer) *bucket.Manifest {
	c := r.loader.peek((&pointed{partition: p, to: to}).key())
	if c == nil {
		return nil
	}
	m := c.manifest.header
	for _, o := range c.manifest.objects {
		m.Objects = append(m.Objects, o.Object)
	}
	return &m
}

// Stats returns the current figures.
func (r *Reader) Stats() Stats {
	l := &r.loader
	s := Stats{
		Requests: l.stats.requests.Load(), Errors: l.stats.errors.Load(), Bytes: l.stats.bytes.Load(),
		DiskBytes: r.filters.size(), BadObjects: r.health.count(),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.Active, s.MemoryBytes = l.active, l.cache.records.used+l.cache.tables.used+l.cache.manifests.used
	for _, p := range l.cache.pools() {
		s.Queued += len(p.queue)
	}
	return s
}

// BadObjects lists the objects of a partition's current manifest that reads have found missing or corrupt, by offset.
func (r *Reader) BadObjects(p bucket.Partition) []BadObject { return r.health.list(p) }

// ForgetBad removes an object or manifest from BadObjects, because a verification has found it intact.
func (r *Reader) ForgetBad(p bucket.Partition, name bucket.Name) { r.health.forget(p, name) }

// Close cancels all downloads and waits for them. Later reads of records that are not cached fail.
func (r *Reader) Close() {
	r.loader.close()
	r.filters.close()
}

// DropCache empties the memory cache of everything that no download or response is using.
func (r *Reader) DropCache() {
	l := &r.loader
	l.mu.Lock()
	defer l.unlock()
	for _, e := range l.cache.entries {
		if e.ended && e.pins == 0 {
			l.cache.remove(e)
		}
	}
	l.admit()
}
