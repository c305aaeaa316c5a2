package tiering

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

// ConfirmerOptions are the surroundings of a Confirmer. Only Random and Scheduler may be nil.
type ConfirmerOptions struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Random io.Reader
	Config func() *config.Remote
	Store  bucket.Store
	// Tenure identifies the current uninterrupted ownership of the prefix, and is 0 without one.
	Tenure    func() uint64
	Level     func() feature.Level
	Scheduler task.Scheduler
	Reader    *remote.Reader
}

// Confirmer reads the committed manifest of each tiered replica on this broker, once per manifest and tenure (T8). A
// pointer proves only that its manifest was in the prefix that the cluster owned at that time.
type Confirmer struct {
	o        ConfirmerOptions
	requests *requests
	tasks    *task.Group
	wake     func(within time.Duration) // schedules poll

	mu         sync.Mutex
	random     *rand.Rand
	byLog      map[*store.Log]*replica
	all        []*replica // in a repeatable order; only poll removes from it
	queue      []*replica
	workers    int
	closed     bool
	onFindings func() // may be nil

	replacing sync.Map // from *store.Log to its latest *replaceCheck
}

// replica is what a Confirmer knows of one log.
type replica struct {
	log         *store.Log
	committed   bucket.Pointer  // zero once the log is no longer tracked
	found       bucket.Pointer  // its manifest was read in tenure
	bad         []bucket.Object // that this manifest marks
	supplied    []bucket.Object // only the worker uses it
	suppliedAll uint64          // see Finding.Supplied
	newest      bool            // bad is from the newest manifest in the bucket, as a low disk requires
	tenure      uint64
	busy        bool // queued, or being read
	failures    int  // for committed
	retryAt     time.Duration
}

// NewConfirmer does no I/O. Close must follow.
func NewConfirmer(o ConfirmerOptions) *Confirmer {
	c := &Confirmer{o: o, tasks: task.NewGroup(o.Clock, o.Scheduler), random: newRandom(o.Random), byLog: map[*store.Log]*replica{}}
	c.requests, c.wake = newRequests(o.Store, o.Clock, o.Config), c.tasks.Loop(c.poll)
	return c
}

// OnFindings makes the Confirmer call notify repeatedly while Findings may have a result. notify must not block.
func (c *Confirmer) OnFindings(notify func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onFindings = notify
}

// Track takes the calls of store.Options.OnRemote. It does not block.
func (c *Confirmer) Track(l *store.Log, to bucket.Pointer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.byLog[l]
	if to.State != bucket.Tiered || to.Manifest == (bucket.Name{}) || c.closed {
		if delete(c.byLog, l); r != nil {
			r.committed = bucket.Pointer{}
		}
		return
	}
	if r == nil {
		r = &replica{log: l}
		c.byLog[l], c.all = r, append(c.all, r)
	}
	r.committed, r.failures = to, 0
	c.consider(r, c.o.Tenure())
	c.wake(pollInterval(c.o.Config()))
}

// End implements store.Options.ConfirmedEnd.
func (c *Confirmer) End(l *store.Log) kafkaproto.Offset {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.byLog[l]; r != nil && r.tenure != 0 && r.tenure == c.o.Tenure() && (r.newest || !l.LowDisk()) {
		if o, ok := held(l, r.bad); ok {
			return min(r.found.End, o.Base)
		}
		return r.found.End
	}
	return 0
}

// poll notices a new tenure and the end of a backoff.
func (c *Confirmer) poll(context.Context) time.Duration {
	findings := c.o.Reader.Stats().BadObjects > 0
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = slices.DeleteFunc(c.all, func(r *replica) bool { return r.committed.State == bucket.Off })
	if len(c.all) == 0 {
		return task.Idle
	}
	tenure := c.o.Tenure()
	for _, r := range c.all {
		c.consider(r, tenure)
		findings = findings || len(r.bad) > 0
	}
	if findings && c.onFindings != nil {
		c.onFindings()
	}
	return pollInterval(c.o.Config())
}

// consider queues a replica whose manifest is due to be read. The caller holds mu.
func (c *Confirmer) consider(r *replica, tenure uint64) {
	_, supplies := held(r.log, r.bad)
	confirmed := r.found == r.committed && r.tenure == tenure && (r.newest || !r.log.LowDisk()) &&
		(!supplies || c.o.Clock.Steady() < r.retryAt)
	if confirmed || r.busy || tenure == 0 || r.committed.State == bucket.Off || r.failures > 0 && c.o.Clock.Steady() < r.retryAt {
		return
	}
	r.busy, c.queue = true, append(c.queue, r)
	if c.workers == storeWorkers {
		return
	}
	c.workers++
	c.tasks.Go(c.work)
}

func (c *Confirmer) work(ctx context.Context) {
	for r, to := c.dequeue(); r != nil; r, to = c.dequeue() {
		tenure := c.o.Tenure() // before the request, so that a claim during it voids the result
		low := r.log.LowDisk()
		m, err := c.confirm(ctx, r.log, to, low, r.tenure != tenure || len(r.bad) > 0) // only this worker writes them
		if err == nil {
			bad := slices.DeleteFunc(m.Objects, func(o bucket.Object) bool { return !o.MarkedBad() })
			c.found(r, to, tenure, low, append([]bucket.Object(nil), bad...))
			r.log.RetryDeletion()
			all, err := c.supply(ctx, r, bad)
			if c.noteSupplied(r, all); err != nil && ctx.Err() == nil {
				c.o.Logger.Warn("failed to upload the records of a missing or corrupt object; this replica keeps them and retries",
					"partition", r.log.TP().String(), "error", err)
			}
		}
		if failures := c.settle(r, to, err); failures == lostAfter && remote.IsBad(err) {
			c.logUnreadable(ctx, r.log, to, err)
		}
	}
}

// logUnreadable tells a lost manifest from one that the leader has replaced and deleted while this replica lagged.
func (c *Confirmer) logUnreadable(ctx context.Context, l *store.Log, to bucket.Pointer, err error) {
	if errors.Is(err, bucket.ErrNotFound) {
		_, newest, newestErr := remote.NewestManifest(ctx, c.requests, prefixOf(l))
		if newestErr == nil && newest.Manifest.Compare(to.Manifest) > 0 {
			c.o.Logger.Info("a newer manifest has replaced that of this replica; it keeps its uploaded segments until it catches up",
				"partition", l.TP().String())
			return
		}
	}

	if ctx.Err() == nil {
		c.o.Logger.Warn("the committed manifest is missing or corrupt; this replica keeps its uploaded segments; run sluice remote verify",
			"partition", l.TP().String(), "error", err)
	}
}

// confirm reads the manifest of a pointer. A follower with a full disk cannot apply a newer pointer before it evicts, while
// the leader marks objects and deletes the old manifest. On a low disk, the newest successor therefore takes its place.
// So it does for a readable manifest that may be outdated: a replica that was down has not seen the later marks.
func (c *Confirmer) confirm(ctx context.Context, l *store.Log, to bucket.Pointer, low, outdated bool) (*bucket.Manifest, error) {
	own, err := remote.GetManifest(ctx, c.requests, prefixOf(l), to)
	if err != nil && (!low || !errors.Is(err, bucket.ErrNotFound)) || to.End == 0 || !low && !outdated {
		return own, err
	}
	m, newest, newestErr := remote.NewestManifest(ctx, c.requests, prefixOf(l))
	if err == nil && newestErr != nil && !remote.IsBad(newestErr) {
		return nil, newestErr
	}
	if newestErr != nil || newest.State != bucket.Tiered || newest.Manifest.Compare(to.Manifest) <= 0 || newest.End < to.End ||
		to.End > m.LogStart && differ(epochAt(m.Epochs, to.End-1), l.EpochOf(to.End-1)) {
		return own, err
	}
	return m, nil
}

// dequeue ends the worker if it returns nil.
func (c *Confirmer) dequeue() (*replica, bucket.Pointer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.queue) > 0 && !c.closed {
		r := c.queue[0]
		if c.queue = c.queue[1:]; r.committed.State != bucket.Off {
			return r, r.committed
		}
	}
	c.queue = nil
	c.workers--
	return nil, bucket.Pointer{}
}

// found takes a manifest that was read.
func (c *Confirmer) found(r *replica, to bucket.Pointer, tenure uint64, newest bool, bad []bucket.Object) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.found, r.tenure, r.newest, r.bad = to, tenure, newest, bad
}

func (c *Confirmer) noteSupplied(r *replica, all bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.suppliedAll = 0; all {
		r.suppliedAll = digest(r.bad, 0)
	}
}

// settle ends the work on a replica, and returns the failures in a row of the committed manifest.
func (c *Confirmer) settle(r *replica, to bucket.Pointer, err error) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch r.busy = false; {
	case err == nil:
		r.failures, r.retryAt = 0, c.o.Clock.Steady()+min(c.o.Config().UploadInterval, maxBackoff)
	case to == r.committed:
		r.retryAt = c.o.Clock.Steady() + min(minBackoff<<min(r.failures, 16), maxBackoff)
		if r.failures++; remote.IsBad(err) {
			r.found = bucket.Pointer{}
		}
	}
	c.consider(r, c.o.Tenure())
	return r.failures
}

// Close cancels all requests and waits for them. It does nothing for a nil Confirmer.
func (c *Confirmer) Close() {
	if c == nil {
		return
	}
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.tasks.Close()
}
