package tiering

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// stallLimit ends a request that makes no progress. A fixed deadline would fail large objects on a slow link.
	stallLimit = 30 * time.Second
	// paceBytes is the most that an upload sends between two checks of the rate limit.
	paceBytes = 64 << 10
)

var errStalled = errors.New("the object store made no progress")

// requests is the store as jobs use it. It ends stalled requests, limits the upload rate and counts.
type requests struct {
	store bucket.Store
	clock clock.Clock
	rate  func() int64 // bytes per second; 0: no limit
	stall time.Duration

	puts, putBytes, putErrors, deletes, deleteErrors atomic.Int64

	waiting sync.Map // since when each *watchdog waits for the store, by the monotonic clock

	mu      sync.Mutex
	limiter *rate.Limiter
}

func newRequests(store bucket.Store, c clock.Clock, settings func() *config.Remote) *requests {
	return &requests{store: store, clock: c, rate: func() int64 { return settings().CopyRate }, stall: stallLimit}
}

// Watched returns a store that ends a request which makes no progress for the given time, and sets no other deadline.
func Watched(store bucket.Store, c clock.Clock, stall time.Duration) bucket.Store {
	return &requests{store: store, clock: c, rate: func() int64 { return 0 }, stall: stall}
}

// watchdog cancels a request unless it is paused or fed in time.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  clock.Timer
	r      *requests
}

func (r *requests) watch(ctx context.Context) *watchdog {
	w := &watchdog{r: r}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.timer = r.clock.AfterFunc(r.stall, func() { w.cancel(errStalled) })
	w.feed()
	return w
}

func (w *watchdog) pause() {
	w.timer.Stop()
	w.r.waiting.Delete(w)
}

func (w *watchdog) feed() {
	if w.ctx.Err() == nil { // a transport may read a body after its request has ended
		w.timer.Reset(w.r.stall)
		w.r.waiting.Store(w, w.r.clock.Steady())
	}
}

// silence returns the longest time for which a running request has made no progress.
func (r *requests) silence() (longest time.Duration) {
	for w, since := range r.waiting.Range {
		if w.(*watchdog).ctx.Err() != nil {
			r.waiting.Delete(w)
		} else {
			longest = max(longest, r.clock.Steady()-since.(time.Duration))
		}
	}
	return longest
}

func (w *watchdog) end() {
	w.cancel(nil)
	w.pause()
}

func (w *watchdog) explain(err error) error {
	if err != nil && !errors.Is(err, io.EOF) && errors.Is(context.Cause(w.ctx), errStalled) {
		return fmt.Errorf("%w for %v", errStalled, w.r.stall)
	}
	return err
}

// Put implements bucket.Store.
func (r *requests) Put(ctx context.Context, key string, body bucket.Body) error {
	w := r.watch(ctx)
	defer w.end()
	body.Reader = pacedBody{body.Reader, r, w}
	r.puts.Add(1)
	err := r.store.Put(w.ctx, key, body)
	if err == nil {
		r.putBytes.Add(body.Size)
	} else if ctx.Err() == nil {
		r.putErrors.Add(1)
	}
	return w.explain(err)
}

// VerifiesCRC implements bucket.CRCVerifier.
func (r *requests) VerifiesCRC(ctx context.Context) bool {
	w := r.watch(ctx)
	defer w.end()
	return bucket.VerifiesCRC(w.ctx, r.store)
}

// pacedBody does not count the wait for the disk or for the rate limit as a stall of the store.
type pacedBody struct {
	io.Reader
	r *requests
	w *watchdog
}

func (b pacedBody) Read(p []byte) (int, error) {
	b.w.pause()
	defer b.w.feed()
	limit := b.r.rate()
	if limit == 0 {
		return b.Reader.Read(p)
	}
	n, err := b.Reader.Read(p[:min(len(p), paceBytes)])
	if paceErr := b.r.pace(b.w.ctx, limit, n); paceErr != nil {
		return n, paceErr
	}
	return n, err
}

// pace waits until n more bytes are within the limit, or the limit has changed.
func (r *requests) pace(ctx context.Context, limit int64, n int) error {
	r.mu.Lock()
	if r.limiter == nil || r.limiter.Limit() != rate.Limit(limit) {
		r.limiter = rate.NewLimiter(rate.Limit(limit), paceBytes)
	}
	now := r.clock.Now()
	left := r.limiter.ReserveN(now, n).DelayFrom(now)
	r.mu.Unlock()
	for ; left > 0 && r.rate() == limit; left -= time.Second {
		if err := task.Sleep(ctx, r.clock, min(left, time.Second)); err != nil {
			return err
		}
	}
	return nil
}

// Get implements bucket.Store.
func (r *requests) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	w := r.watch(ctx)
	body, err := r.store.Get(w.ctx, key, offset, length)
	if err != nil {
		defer w.end()
		return nil, w.explain(err)
	}
	w.pause()
	return watchedBody{body, w}, nil
}

type watchedBody struct {
	io.ReadCloser
	w *watchdog
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.w.feed()
	defer b.w.pause()
	n, err := b.ReadCloser.Read(p)
	return n, b.w.explain(err)
}

func (b watchedBody) Close() error {
	defer b.w.end()
	return b.ReadCloser.Close()
}

// List implements bucket.Store.
func (r *requests) List(ctx context.Context, prefix string, visit func(bucket.Item) error) error {
	w := r.watch(ctx)
	defer w.end()
	ctx = httptrace.WithClientTrace(w.ctx, &httptrace.ClientTrace{GotFirstResponseByte: w.feed}) // A page may be empty.
	return w.explain(r.store.List(ctx, prefix, func(item bucket.Item) error {
		w.feed()
		return visit(item)
	}))
}

// Delete implements bucket.Store.
func (r *requests) Delete(ctx context.Context, key string) error {
	w := r.watch(ctx)
	defer w.end()
	r.deletes.Add(1)
	err := r.store.Delete(w.ctx, key)
	if err != nil && ctx.Err() == nil {
		r.deleteErrors.Add(1)
	}
	return w.explain(err)
}
