package commit

import (
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// maxYields bounds how long gather delays a round.
const maxYields = 4

// Log is a partition's part in a round.
type Log interface {
	// Prepare adds the log's unsynced writes to the plan. It returns false if there are none.
	Prepare(*Plan) bool
	// Finish publishes that the prepared writes are durable. It returns true to request a call of RecoveryPoint.
	Finish() bool
	// RecoveryPoint returns the journal records for the newest recovery point, if the log is still open.
	RecoveryPoint() []journal.Record
}

// Member is the committer's state for one log.
type Member struct {
	Log Log

	queued, deferred atomic.Bool
	epoch            atomic.Uint64 // of its recovery points
}

// Options configure a Committer.
type Options struct {
	FS      vfs.FS
	Dir     string
	Journal *journal.Journal
	WAL     *wal.Log
	Clock   clock.Clock
	Logger  *slog.Logger
	// Priority learns how long the rounds take that clients wait for.
	Priority *pace.Priority
	// Manual disables the timer that writes recovery points on an idle broker.
	Manual bool
	// SyncFile runs a step that may have to open a file to sync it.
	SyncFile func(step func() error) error
	// Appended returns the size of all appends so far.
	Appended func() int64
	// Busy is called at the start and at the end of each round.
	Busy func(bool)
	// Fail stops the data directory, and Err returns the cause from then on.
	Fail func(error) error
	Err  func() error
	// ErrStopped is what Flush returns after Stop.
	ErrStopped error
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Committer runs the rounds.
type Committer struct {
	o          Options
	wake, done chan struct{}
	stopping   atomic.Bool
	direct     atomic.Bool
	syncer     syncer
	points     recoveryPoints

	metering sync.Mutex
	meter    meter

	mu struct {
		sync.Mutex
		queue, deferred []*Member
		waiters         []chan error
	}

	// Only Round uses the following fields.
	spare []*Member
	plan  Plan
	route choice
	held  time.Duration // how long this round has waited for a checkpoint
	timer clock.Timer
	armed atomic.Bool // the timer clears it

	unfinished []*Member // synced by SlowRound
}

// New returns a committer that queues logs until Start.
func New() *Committer {
	return &Committer{wake: make(chan struct{}, 1), done: make(chan struct{})}
}

// Start runs a round after each Wake.
func (c *Committer) Start(o Options) {
	c.o, c.syncer.o, c.points.o = o, &c.o, &c.o
	go func() {
		defer close(c.done)
		for last := false; !last; {
			<-c.wake
			c.held = c.o.WAL.AwaitCheckpoint()
			c.gather()
			if last = c.stopping.Load(); last {
				c.AddDeferred()
			}
			c.Round()
		}
		if c.timer != nil {
			c.timer.Stop()
		}
	}()
}

// gather yields the processor while that brings more logs into the round. On a busy broker, requests that have
// already arrived then share this sync. On an idle one nothing else is runnable, so no latency is added.
func (c *Committer) gather() {
	if len(c.spare) <= 1 { // the last round served a single writer
		return
	}
	for range maxYields {
		before := c.queueLength()
		if runtime.Gosched(); c.queueLength() == before {
			return
		}
	}
}

func (c *Committer) queueLength() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.mu.queue)
}

// Stop runs a last round, which includes the deferred logs.
func (c *Committer) Stop() {
	c.stopping.Store(true)
	c.Wake()
	<-c.done
}

// Wake starts a round as soon as the current one has ended.
func (c *Committer) Wake() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Add includes the log in the next round.
func (c *Committer) Add(m *Member) {
	if m.queued.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(m)
}

func (c *Committer) addLocked(m *Member) {
	if m.queued.CompareAndSwap(false, true) {
		c.mu.queue = append(c.mu.queue, m)
	}
}

// Defer notes the log for AddDeferred. It returns true for the first call since the log's last round.
func (c *Committer) Defer(m *Member) bool {
	if m.deferred.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.deferred.Swap(true) { // Under mu, so that AddDeferred finds each log whose flag its caller has seen.
		return false
	}
	c.mu.deferred = append(c.mu.deferred, m)
	return true
}

// AddDeferred includes the deferred logs in the next round, and reports whether there were any.
func (c *Committer) AddDeferred() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	deferred := c.mu.deferred
	c.mu.deferred = nil
	for _, m := range deferred {
		c.addLocked(m)
	}
	return len(deferred) > 0
}

// Flush waits until everything written to the log before the call is durable.
func (c *Committer) Flush(m *Member) error {
	done := make(chan error, 1)
	c.mu.Lock()
	c.addLocked(m) // if it is queued already, its Prepare is still to come
	c.mu.waiters = append(c.mu.waiters, done)
	c.mu.Unlock()
	c.Wake()
	select {
	case err := <-done:
		return err
	case <-c.done:
		if len(done) > 0 {
			return <-done
		}
		return c.o.ErrStopped
	}
}

// Round syncs the queued logs. Only a simulation calls it directly.
func (c *Committer) Round() { c.round(c.finish) }

// SlowRound is a Round whose logs learn of the sync only when the next round begins. It is for simulations.
func (c *Committer) SlowRound() {
	c.round(func(synced []*Member) { c.unfinished = slices.Clone(synced) })
}

func (c *Committer) round(finish func(synced []*Member)) {
	if synced := c.unfinished; len(synced) > 0 {
		c.unfinished = nil
		c.finish(synced)
	}
	c.mu.Lock()
	members, waiters := c.mu.queue, c.mu.waiters
	c.mu.queue, c.mu.waiters = c.spare[:0], nil
	c.mu.Unlock()
	err := c.o.Err()
	if err == nil {
		c.o.Busy(true)
		err = c.commit(members, finish)
		c.o.Busy(false)

		c.metering.Lock()
		c.meter.finish()
		c.metering.Unlock()
	}
	clear(members)
	c.spare = members
	for _, w := range waiters {
		w <- err
	}
}

func (c *Committer) commit(members []*Member, finish func(synced []*Member)) error {
	defer c.plan.reset()
	c.plan.probe = c.route.probe.segments
	c.o.WAL.BeginRound()
	c.metering.Lock()
	c.meter.begin(c.o.Clock.Steady(), c.o.Appended())
	c.metering.Unlock()

	var early time.Duration // in commits of the write-ahead log
	prepared := members[:0]
	for i, m := range members {
		c.held += c.o.WAL.AwaitSpace(len(members) - i)
		took, err := c.o.WAL.MakeSpace()
		if err != nil {
			return c.o.Fail(fmt.Errorf("sync: %w", err))
		}
		early += took

		m.queued.Store(false)
		m.deferred.Store(false)
		if m.Log.Prepare(&c.plan) {
			prepared = append(prepared, m)
		}
	}

	if len(c.plan.Segments) > 0 { // Their syncs also write what earlier rounds have left to the write-ahead log.
		c.metering.Lock()
		c.meter.other.ahead += c.o.WAL.ActiveTime()
		c.metering.Unlock()
	}

	c.points.write(&c.plan)
	begun := c.o.Clock.Steady() - early
	if err := c.syncer.sync(&c.plan); err != nil {
		return c.o.Fail(fmt.Errorf("sync: %w", err))
	}
	if err := c.o.Err(); err != nil { // A checkpoint may have taken the error of a segment that this round has synced.
		return err
	}

	now := c.o.Clock.Steady()
	c.observe(round{
		end: now, took: now - begun, held: c.held, awaited: c.plan.Bytes, appended: c.o.Appended(),
		synced: c.plan.files() > 0, logs: len(prepared) > 0, wal: c.plan.Logged > 0, segments: len(c.plan.Segments) > 0,
	})
	if c.plan.Journal {
		c.points.unsyncedSince = time.Time{}
	}
	finish(prepared)
	return nil
}

// observe gives the round to the meter, and to what steers by its time.
func (c *Committer) observe(r round) {
	c.metering.Lock()
	c.meter.end(r)
	narrow := c.meter.read(r.end).Narrow
	c.metering.Unlock()

	if r.awaited > 0 {
		c.o.Priority.Committed(r.took)
	}

	if c.o.WAL.Growing() {
		c.route.restart(r.end)
	}
	c.route.observeDisk(narrow)
	c.route.observeWidth(r.end, &c.plan, r.took+r.held)
	c.direct.Store(c.route.observe(r.end, r.awaited, r.took+r.held) == viaSegments)
}

func (c *Committer) finish(synced []*Member) {
	for _, m := range synced {
		if m.Log.Finish() {
			c.points.queue = append(c.points.queue, m)
		}
	}
	c.armTimer()
}

// armTimer schedules a round for pending recovery points, in case no append causes one.
func (c *Committer) armTimer() {
	if c.o.Manual || !c.points.pending() || c.armed.Swap(true) {
		return
	}
	c.timer = c.o.Clock.AfterFunc(PointInterval, func() {
		c.armed.Store(false)
		c.Wake()
	})
}

// PrefersSegments reports whether medium appends should bypass the write-ahead log for now.
func (c *Committer) PrefersSegments() bool { return c.direct.Load() }

// Read returns what the rounds show of the disk. It never waits for the disk.
func (c *Committer) Read() Reading {
	c.metering.Lock()
	defer c.metering.Unlock()

	return c.meter.read(c.o.Clock.Steady())
}

// SampleOtherWork takes the bytes of the broker's reads from the disk and of its copies so far, and the time of a running
// checkpoint. It is called about once a second.
func (c *Committer) SampleOtherWork(bytes int64, checkpoint time.Duration) {
	c.metering.Lock()
	defer c.metering.Unlock()

	c.meter.other.sample(c.o.Clock.Steady(), bytes, checkpoint)
}

// NoteProbe takes the duration of a small sync that has just completed outside the rounds.
func (c *Committer) NoteProbe(took time.Duration) {
	c.metering.Lock()
	defer c.metering.Unlock()

	c.meter.other.noteProbe(c.o.Clock.Steady(), took)
}
