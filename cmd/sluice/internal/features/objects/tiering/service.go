package tiering

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/binary"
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

// Scheduler lets a simulation run jobs as coroutines.
type Scheduler interface {
	// Go runs a job later.
	Go(job func())
	// Wait suspends the calling job until ready returns true.
	Wait(ready func() bool)
}

// Options are the surroundings of a Service. Only Random, Reader, Confirmer, Scheduler and KeepFrom may be nil.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Random io.Reader
	// Config returns the current settings.
	Config func() *config.Remote
	// Store rejects writes and deletions unless Owned reports true.
	Store bucket.Store
	Owned func() bool
	Level func() feature.Level
	// Reader is nil on a broker without a bucket, whose leaders only release the cleaner.
	Reader    *remote.Reader
	Confirmer *Confirmer
	// Refresh calls done once the partitions have all settings that were committed before.
	Refresh   func(done func(error))
	Scheduler Scheduler
	// KeepFrom limits the log start in a partition's manifests, for a restore.
	KeepFrom func(kafkaproto.PartitionID) kafkaproto.Offset
}

// Service uploads the partitions that a broker leads. A nil Service has no partitions.
type Service struct {
	o        Options
	requests *requests
	ctx      context.Context
	cancel   context.CancelFunc

	merges, renewals, repairs atomic.Int64
	anyBad                    atomic.Bool // the Reader has found a bad object
	warned                    atomic.Bool // of the lack of a bucket

	mu     sync.Mutex
	random *rand.Rand
	all    []*partition // only poll removes from it
	byID   map[kafkaproto.PartitionID]*partition
	lanes  [2]lane
	timer  clock.Timer   // nil while there is no partition
	busy   int           // workers, and a running poll
	idle   chan struct{} // set by Close, and closed once nothing is busy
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
		o: o, random: newRandom(o.Random), byID: map[kafkaproto.PartitionID]*partition{},
		lanes: [2]lane{storeLane: {limit: storeWorkers}, markLane: {limit: markWorkers}},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.requests = &requests{store: o.Store, clock: o.Clock, rate: func() int64 { return o.Config().CopyRate }, scheduler: o.Scheduler}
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
	if !lead.Leading || ep.Offline() != nil || !usesBucket(ep) || s.idle != nil {
		return
	}
	if s.o.Reader == nil && ep.Log().Config().Tiering.Enabled && !s.warned.Swap(true) {
		s.o.Logger.Error("this broker leads tiered partitions, but cannot upload them or read their objects; set "+config.RemoteURLKey,
			"partition", ep.TP().String())
	}
	p := &partition{s: s, engine: ep}
	s.all, s.byID[ep.ID()] = append(s.all, p), p
	if s.timer == nil {
		s.timer = s.o.Clock.AfterFunc(pollInterval(s.o.Config()), s.poll)
	}
}

func usesBucket(ep *engine.Partition) bool {
	c := ep.Log().Config().Tiering
	return c.Enabled || c.DeleteOnDisable || ep.Log().Remote() != bucket.Pointer{}
}

func pollInterval(c *config.Remote) time.Duration { return min(c.UploadInterval/4, time.Second) }

// poll queues the partitions with a due step, and forgets those whose term is over.
func (s *Service) poll() {
	s.mu.Lock()
	all := s.all
	if s.idle != nil {
		s.mu.Unlock()
		return
	}
	s.busy++
	s.mu.Unlock()

	s.anyBad.Store(s.o.Reader != nil && s.o.Reader.Stats().BadObjects > 0)
	for _, p := range all {
		if s.ctx.Err() == nil && p.running.TryLock() {
			next, _ := p.plan()
			p.running.Unlock()
			s.enqueue(p, next)
		}
	}

	for _, p := range s.forgetEnded() {
		p.engine.Log().DoubtRemote(false)
	}
}

// forgetEnded ends a poll, and returns the partitions whose term is over.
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
	if len(s.all) == 0 || s.idle != nil {
		s.timer = nil
	} else {
		s.timer.Reset(pollInterval(s.o.Config()))
	}
	s.doneLocked()
	return ended
}

func (s *Service) enqueue(p *partition, next step) {
	if next == stepNone {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i := laneOf(next)
	if p.queued[i] || s.idle != nil {
		return
	}
	l := &s.lanes[i]
	p.queued[i], l.queue = true, append(l.queue, p)
	if l.workers == l.limit {
		return
	}
	l.workers++
	s.busy++
	if s.o.Scheduler != nil {
		s.o.Scheduler.Go(func() { s.work(i) })
	} else {
		go s.work(i)
	}
}

// work performs one step of each partition in turn, so that a large backlog does not starve the other partitions.
func (s *Service) work(lane int) {
	for p := s.dequeue(lane); p != nil; p = s.dequeue(lane) {
		if !p.running.TryLock() { // its holder queues it again
			continue
		}
		next, f := p.plan()
		if next != stepNone && laneOf(next) == lane {
			p.run(next, &f)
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
	if len(l.queue) == 0 || s.idle != nil {
		l.queue = nil
		l.workers--
		s.doneLocked()
		return nil
	}
	p := l.queue[0]
	l.queue, p.queued[lane] = l.queue[1:], false
	return p
}

func (s *Service) doneLocked() {
	if s.busy--; s.busy == 0 && s.idle != nil {
		close(s.idle)
	}
}

func (s *Service) jitter() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.Float64()
}

// wait blocks a job until done is closed or the context ends.
func wait(ctx context.Context, scheduler Scheduler, done <-chan struct{}) error {
	closed := func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
	if scheduler != nil {
		scheduler.Wait(func() bool { return closed() || ctx.Err() != nil })
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
	if closed() {
		return nil
	}
	return ctx.Err()
}

// await starts an operation and waits for its callback.
func (s *Service) await(ctx context.Context, start func(done func(error))) error {
	var result error
	done := make(chan struct{})
	start(func(err error) {
		result = err
		close(done)
	})
	if err := wait(ctx, s.o.Scheduler, done); err != nil {
		return err
	}
	return result
}

// Close cancels all requests. An interrupted change leaves only garbage.
func (s *Service) Close() {
	if s == nil {
		return
	}
	s.cancel()
	s.mu.Lock()
	if s.timer != nil {
		s.timer.Stop()
	}
	waits := s.idle == nil && s.busy > 0 && s.o.Scheduler == nil // a simulation ends its coroutines
	if s.idle == nil {
		s.idle = make(chan struct{})
	}
	s.mu.Unlock()
	if !waits {
		return
	}
	late := make(chan struct{})
	defer s.o.Clock.AfterFunc(closeWait, func() { close(late) }).Stop()
	select {
	case <-s.idle:
	case <-late:
		s.o.Logger.Warn("a request to object storage ignores its cancellation; stopping without waiting for it")
	}
}
