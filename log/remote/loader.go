package remote

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/segment"
)

const (
	// maxDownloads run at a time. Read-ahead starts only while half of them are free.
	maxDownloads = 64
	// maxQueued downloads wait for memory, a free place or the rate limit, in each pool.
	maxQueued = 16 << 10
	// abandonAfter drops a queued download that no reader has asked for again. Its waiters are notified.
	abandonAfter = 10 * time.Second
	// recheck is the period at which blocked downloads look for entries that have become evictable.
	recheck = 50 * time.Millisecond
	// manyWaiters are notified early after a second, because most of them belong to requests that have ended.
	manyWaiters = 256
)

var (
	errClosed     = errors.New("the broker is stopping")
	errOverloaded = errors.New("too many downloads are waiting")
)

// loader decides which downloads run, and keeps their results. Its lock is never held during I/O or a notification.
type loader struct {
	Options
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	created time.Duration
	stats   counters
	// finished is called without the lock with the final result of each piece.
	finished func(d *download, k key, err error)

	mu     sync.Mutex
	cache  cache
	active int
	// rate limits the bytes of chunks per second. The next download of chunks may start at paidAt.
	rate   int64
	paidAt time.Duration
	timer  clock.Timer // pending while a queue is blocked
	// after is work that unlock does without the lock.
	after []func()
}

// now is the time since the loader was created.
func (l *loader) now() time.Duration { return l.Clock.Steady() - l.created }

func (l *loader) unlock() {
	after := l.after
	l.after = nil
	l.mu.Unlock()
	for _, f := range after {
		f()
	}
}

// cached returns an entry unless it is a failure that has expired. The caller holds the lock.
func (l *loader) cached(k key, now time.Duration) *entry {
	e := l.cache.entries[k]
	if e != nil && e.err != nil && now >= e.keep {
		l.cache.remove(e)
		return nil
	}
	return e
}

// peek returns cached content or nil, and does not count as a use.
func (l *loader) peek(k key) *content {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.cache.entries[k]; e != nil {
		return e.content.Load()
	}
	return nil
}

// use returns cached content, the failure of its download or a *segment.PendingError. If there is no entry, it queues
// the download that describe returns, which has one piece.
func (l *loader) use(k key, describe func() *download) (*content, error) {
	l.mu.Lock()
	defer l.unlock()
	_, c, err := l.useLocked(k, describe)
	return c, err
}

func (l *loader) useLocked(k key, describe func() *download) (*entry, *content, error) {
	now := l.now()
	e := l.cached(k, now)
	if e == nil {
		if l.ctx.Err() != nil {
			return nil, nil, errClosed
		}
		d := describe()
		if e = l.cache.newEntry(k, d.pieces[0].cost); len(e.pool.queue) >= maxQueued {
			return nil, nil, errOverloaded
		}
		d.pieces[0].entry, l.cache.entries[k], e.asked = e, e, now
		e.pool.queue = append(e.pool.queue, d)
		l.admit()
	}
	e.asked, e.ahead = now, false
	switch {
	case !e.ended:
		return nil, nil, &segment.PendingError{Notify: func(ready func()) { l.notify(e, ready) }}
	case e.err != nil:
		return nil, nil, e.err
	}
	e.keep = now + keepUsed
	e.pool.recent.MoveToBack(e.place)
	return e, e.content.Load(), nil
}

func (l *loader) notify(e *entry, ready func()) {
	l.mu.Lock()
	defer l.unlock()
	now := l.now()
	if len(e.waiters) >= manyWaiters && now-e.since >= time.Second {
		l.wake(e)
	}
	if len(e.waiters) == 0 {
		e.since = now
	}
	if e.waiters = append(e.waiters, ready); e.ended {
		l.wake(e)
	}
}

func (l *loader) wake(e *entry) { l.after, e.waiters = append(l.after, e.waiters...), nil }

// pin is use for a response, which keeps the entry until unpin. streamed reports that it was read ahead.
func (l *loader) pin(k key, describe func() *download) (e *entry, c *content, streamed bool, err error) {
	l.mu.Lock()
	defer l.unlock()
	if e, c, err = l.useLocked(k, describe); err != nil {
		return nil, nil, false, err
	}
	e.pins, e.pinnedUntil = e.pins+1, e.asked+keepPinned
	return e, c, e.streamed, nil
}

// unpin ends a pin. A consumed entry has been sent up to its end, and need not be kept for this reader.
func (l *loader) unpin(e *entry, consumed bool) {
	l.mu.Lock()
	defer l.unlock()
	if e.pins--; consumed {
		e.keep = 0
	}
	l.admit()
}

// keepFor replaces the protection of a cached entry. A reader that is done with the entry passes zero.
func (l *loader) keepFor(k key, d time.Duration) {
	l.mu.Lock()
	defer l.unlock()
	if e := l.cache.entries[k]; e != nil && e.content.Load() != nil {
		e.keep = l.now() + d
		l.admit()
	}
}

// admit starts the queued downloads that have memory, in their order. The caller holds the lock.
func (l *loader) admit() {
	now, blocked := l.now(), false
	for _, p := range l.cache.pools() {
		for len(p.queue) > 0 {
			d := p.queue[0]
			e := d.pieces[0].entry
			if now-e.asked >= abandonAfter || l.ctx.Err() != nil {
				delete(l.cache.entries, e.key)
				e.ended = true
				l.wake(e)
			} else if l.active < maxDownloads && l.withinRate(e, now) && l.cache.room(p, e.cost, now, true) == e.cost {
				l.start(d, now)
			} else {
				blocked = true
				break
			}
			p.queue[0], p.queue = nil, p.queue[1:]
		}
	}
	if blocked && l.timer == nil {
		l.timer = l.Clock.AfterFunc(recheck, func() {
			l.mu.Lock()
			defer l.unlock()
			l.timer = nil
			l.remind()
			l.admit()
		})
	}
}

// remind notifies the waiters of queued downloads early. Those that still wait ask again, and so keep their place.
func (l *loader) remind() {
	now := l.now()
	for _, p := range l.cache.pools() {
		for _, d := range p.queue {
			if e := d.pieces[0].entry; now-e.asked >= abandonAfter/2 {
				l.wake(e)
			}
		}
	}
}

// withinRate lets downloads start one recheck early, so that the timer's period does not lower the rate.
func (l *loader) withinRate(e *entry, now time.Duration) bool {
	return e.kind != chunkKind || now+recheck >= l.paidAt
}

// start reserves the memory of a download and runs it. The caller holds the lock.
func (l *loader) start(d *download, now time.Duration) {
	for _, p := range d.pieces {
		l.cache.reserve(p.entry.pool, p.entry.cost, now)
		if p.entry.kind == chunkKind && l.rate > 0 {
			l.paidAt = max(l.paidAt, now) + time.Duration(float64(p.size)/float64(l.rate)*float64(time.Second))
		}
	}
	l.active++
	l.spawn(d)
}

// spawn makes an attempt once the lock is released.
func (l *loader) spawn(d *download) {
	if l.Go != nil {
		l.after = append(l.after, func() { l.Go(func() { l.attempt(d) }) })
		return
	}
	l.running.Go(func() { l.attempt(d) })
}

// absent returns how many keys from the first on have no entry, and how many before those have one.
func (l *loader) absent(count int, keyAt func(int) key) (present, absent int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	for present < count && l.cached(keyAt(present), now) != nil {
		present++
	}
	for present+absent < count && l.cached(keyAt(present+absent), now) == nil {
		absent++
	}
	return present, absent
}

// readAhead starts as much of a download as needs no waiting, and leaves a quarter of the pool to waiting readers.
func (l *loader) readAhead(d *download) {
	l.mu.Lock()
	defer l.unlock()
	now := l.now()
	first := l.cache.newEntry(d.pieces[0].key, d.pieces[0].cost)
	p := first.pool
	if l.ctx.Err() != nil || len(p.queue) > 0 || p == &l.cache.oversized || l.active >= maxDownloads/2 || !l.withinRate(first, now) {
		return
	}
	want := p.capacity / 4
	for _, piece := range d.pieces {
		want += piece.cost + entryCost
	}
	room := l.cache.room(p, want, now, false) - p.capacity/4
	for i, piece := range d.pieces {
		e := l.cache.newEntry(piece.key, piece.cost)
		if room -= e.cost; room < 0 || e.pool != p || l.cached(piece.key, now) != nil {
			d.pieces = slices.Delete(d.pieces, i, len(d.pieces))
			break
		}
		e.ahead, e.streamed = true, true
		d.pieces[i].entry, l.cache.entries[e.key] = e, e
	}
	if len(d.pieces) > 0 {
		l.start(d, now)
	}
}

// finish publishes the result of a piece.
func (l *loader) finish(d *download, e *entry, c *content, err error) {
	l.finished(d, e.key, err)
	l.mu.Lock()
	defer l.unlock()
	cost, keep := e.cost, keepUnread
	switch {
	case err != nil:
		cost, keep = min(cost, entryCost), keepFailure
	case e.ahead:
		keep = keepAhead
	}
	if c != nil && c.manifest != nil { // its size was not known before
		cost = min(c.manifest.cost(), e.pool.capacity/2)
	}
	e.err = err
	e.content.Store(c)
	now := l.now()
	l.cache.settle(e, cost, now+keep)
	if e.pool.used > e.pool.capacity {
		l.cache.reserve(e.pool, 0, now)
	}
	l.wake(e)
}

func (l *loader) setRate(bytesPerSec int64) {
	l.mu.Lock()
	defer l.unlock()
	if l.rate != bytesPerSec {
		l.rate, l.paidAt = bytesPerSec, 0
		l.admit()
	}
}

// close fails the queued downloads, and waits for the others to be cancelled.
func (l *loader) close() {
	l.mu.Lock()
	l.cancel()
	if l.admit(); l.timer != nil {
		l.timer.Stop()
	}
	l.unlock()
	l.running.Wait()
}
