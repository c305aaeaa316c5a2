package tiering

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// storeWorkers is the default size of Kafka's copier pool.
	storeWorkers = 10
	// markWorkers commit pointers that need no request, so that a hung store cannot keep the cleaner waiting.
	markWorkers = 2
	// closeWait bounds the wait for a job that ignores cancellation.
	closeWait = time.Second
)

// Options are the surroundings of a Service. Only Random, Lifecycle, Reader, Confirmer, Scheduler, KeepFrom, Aged and Pinned may be nil.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Random io.Reader
	// Config returns the current settings.
	Config func() *config.Remote
	// Store rejects writes and deletions unless Owned reports true.
	Store bucket.Store
	Owned func() bool
	// Lifecycle is nil for a store without rules of its own.
	Lifecycle bucket.Lifecycle
	Level     func() feature.Level
	// Reader is nil on a broker without a bucket, whose leaders only release the cleaner.
	Reader    *remote.Reader
	Confirmer *Confirmer
	// Refresh calls done once the partitions have all settings that were committed before.
	Refresh   func(done func(error))
	Scheduler task.Scheduler
	// KeepFrom limits the log start in a partition's manifests, for a restore.
	KeepFrom func(kafkaproto.PartitionID) kafkaproto.Offset
	// Aged must not block.
	Aged func(kafkaproto.PartitionID) Aged
	// Pinned reports whether a restore reads a topic's objects. It must not block.
	Pinned func(kafkaproto.TopicID) bool
}

// Service uploads the partitions that a broker leads. A nil Service has no partitions.
type Service struct {
	o        Options
	requests *requests
	tasks    *task.Group
	wake     func(within time.Duration) // schedules poll

	refresher refresher

	merges, renewals, repairs atomic.Int64
	anyBad                    atomic.Bool // the Reader has found a bad object
	warned                    atomic.Bool // of the lack of a bucket

	mu     sync.Mutex
	random *rand.Rand
	all    []*partition // only poll removes from it
	byID   map[kafkaproto.PartitionID]*partition
	lanes  [2]lane
	// seenRules has the lifecycle rules that writes have announced.
	seenRules map[string]bool
}

// lane is a queue of partitions with a due step, and its workers.
type lane struct {
	queue          []*partition
	workers, limit int
}

const storeLane, markLane = 0, 1

func laneOf(s step) int {
	if s.usesStore() {
		return storeLane
	}
	return markLane
}

// New returns a service without partitions.
func New(o Options) *Service {
	s := &Service{
		o: o, tasks: task.NewGroup(o.Clock, o.Scheduler), random: newRandom(o.Random), byID: map[kafkaproto.PartitionID]*partition{},
		lanes: [2]lane{storeLane: {limit: storeWorkers}, markLane: {limit: markWorkers}}, seenRules: map[string]bool{},
	}
	s.wake = s.tasks.Loop(s.poll)
	s.requests = newRequests(o.Store, o.Clock, o.Config)
	if o.Lifecycle != nil {
		s.tasks.Loop(s.readExpiries)(0)
	}
	return s
}

func newRandom(source io.Reader) *rand.Rand {
	var seed [8]byte
	_, _ = io.ReadFull(cmp.Or(source, crand.Reader), seed[:]) // neither the system's source nor a simulation's fails
	return rand.New(rand.NewPCG(binary.BigEndian.Uint64(seed[:]), 0))
}

// Track must be called after each change of a partition's leadership or settings. It does not block.
func (s *Service) Track(ep *engine.Partition) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	lead := ep.Leadership()
	if p := s.byID[ep.ID()]; p != nil && p.engine == ep {
		if p.cancel != nil && (!lead.Leading || uint64(lead.Epoch) != p.jobTerm || ep.Offline() != nil) {
			p.cancel()
		}
		return
	}
	if !lead.Leading || ep.Offline() != nil || !usesBucket(ep) {
		return
	}
	if s.o.Reader == nil && ep.Log().Config().Tiering.Enabled && !s.warned.Swap(true) {
		s.o.Logger.Error("this broker leads tiered partitions, but cannot upload them or read their objects; set "+config.RemoteURLKey,
			"partition", ep.TP().String())
	}
	p := &partition{s: s, engine: ep}
	s.all, s.byID[ep.ID()] = append(s.all, p), p
	s.wake(pollInterval(s.o.Config()))
}

func usesBucket(ep *engine.Partition) bool {
	c := ep.Log().Config().Tiering
	return c.Enabled || c.DeleteOnDisable || ep.Log().Remote() != bucket.Pointer{}
}

func pollInterval(c *config.Remote) time.Duration { return min(c.UploadInterval/4, time.Second) }

// poll queues the partitions with a due step, and forgets those whose term is over.
func (s *Service) poll(ctx context.Context) time.Duration {
	s.mu.Lock()
	all := s.all
	s.mu.Unlock()
	if len(all) == 0 {
		return task.Idle
	}

	s.anyBad.Store(s.o.Reader != nil && s.o.Reader.Stats().BadObjects > 0)
	for _, p := range all {
		if ctx.Err() == nil && p.running.TryLock() {
			next, _ := p.plan()
			p.running.Unlock()
			s.enqueue(p, next)
		}
	}

	for _, p := range s.forgetEnded() {
		p.engine.Log().DoubtRemote(false)
	}
	return pollInterval(s.o.Config())
}

// forgetEnded removes and returns the partitions whose term is over.
func (s *Service) forgetEnded() (ended []*partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(p *partition) bool {
		over := p.over()
		if id := p.engine.ID(); over && s.byID[id] == p {
			delete(s.byID, id)
			ended = append(ended, p)
		}
		return over
	})
	return ended
}

func (s *Service) enqueue(p *partition, next step) {
	if next == stepNone {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := laneOf(next)
	if p.queued[i] {
		return
	}
	l := &s.lanes[i]
	p.queued[i], l.queue = true, append(l.queue, p)
	if l.workers == l.limit {
		return
	}
	l.workers++
	s.tasks.Go(func(ctx context.Context) { s.work(ctx, i) })
}

// work performs one step of each partition in turn, so that a large backlog does not starve the other partitions.
func (s *Service) work(ctx context.Context, lane int) {
	for p := s.dequeue(lane); p != nil && ctx.Err() == nil; p = s.dequeue(lane) {
		if !p.running.TryLock() { // its holder queues it again
			continue
		}
		next, f := p.plan()
		if next != stepNone && laneOf(next) == lane {
			p.run(ctx, next, &f)
			next, _ = p.plan()
		}
		p.running.Unlock()
		s.enqueue(p, next)
	}
}

// dequeue ends the worker if it returns nil.
func (s *Service) dequeue(lane int) *partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.lanes[lane]
	if len(l.queue) == 0 {
		l.queue = nil
		l.workers--
		return nil
	}
	p := l.queue[0]
	l.queue, p.queued[lane] = l.queue[1:], false
	return p
}

func (s *Service) jitter() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.Float64()
}

// Close cancels all requests. An interrupted change leaves only garbage.
func (s *Service) Close() {
	if s == nil {
		return
	}
	if s.o.Scheduler != nil {
		s.tasks.Close()
		return
	}
	closed, stop := task.WithTimeout(context.Background(), s.o.Clock, closeWait)
	go func() {
		s.tasks.Close()
		stop()
	}()
	if <-closed.Done(); errors.Is(context.Cause(closed), context.DeadlineExceeded) {
		s.o.Logger.Warn("a request to object storage ignores its cancellation; stopping without waiting for it")
	}
}
