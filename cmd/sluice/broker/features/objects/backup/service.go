package backup

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// storeTimeout bounds a request for a backup or a manifest, and commandTimeout one to the controller or a peer.
	// Those take a few round trips, so it need not follow the distance.
	storeTimeout   = time.Minute
	commandTimeout = 30 * time.Second
	// pollInterval separates two looks at something that sends no event.
	pollInterval = 100 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// Bucket is a store that writes only while the cluster owns the prefix.
type Bucket interface {
	bucket.Store
	Owned() bool
}

// Options connect a Service to the broker.
type Options struct {
	host.Env
	Bucket Bucket
	// Paced is the same store within the broker's rate limit for uploads. It ends stalled requests.
	Paced bucket.Store
	// Claim takes over the prefix. Bucket.Owned becomes true once the previous owner can no longer write.
	Claim func(context.Context) error
	// FenceTime is how long that takes.
	FenceTime func() time.Duration
	// Ownership explains why Bucket.Owned is false.
	Ownership func() ownership.Status
}

// Service runs this broker's part of backups and of a restore.
type Service struct {
	o        Options
	wake     func(within time.Duration) // schedules step
	seeder   *seeder
	released releasedStarts
	settler  settler // of the writer
	aged     agedReader
	sighting atomic.Pointer[sighting]
	// interrupt ends the running step of a restore.
	interrupt atomic.Pointer[context.CancelFunc]
	// planning limits the plans for clients to one at a time, because each holds a whole backup.
	planning sync.Mutex
	failure  atomic.Pointer[failure] // nil if the last backup succeeded

	// planningTopic is like planning. The restore of a topic has a deadline, so it does not wait for a list of backups.
	planningTopic chan struct{}
	topicRestorer topicRestorer
	topicSeeders  topicSeeders
	pauseTimer    pauseTimer

	// Only step uses these.
	writer   *writer
	restorer *restorer
	backoff  time.Duration
}

type failure struct {
	text  string
	since time.Duration
}

// New returns a Service that is idle until Start. It stops with the tasks of its Env, after Close.
func New(o Options) *Service {
	s := &Service{o: o, planningTopic: make(chan struct{}, 1)}
	s.seeder, s.writer, s.restorer = &seeder{s: s}, &writer{s: s}, &restorer{s: s}
	s.wake = o.Tasks.Loop(s.step)
	s.aged.s = s
	s.aged.searchAt.Store(int64(o.Clock.Steady()))
	s.aged.wake = o.Tasks.Loop(s.aged.step)
	s.topicSeeders = topicSeeders{s: s, byID: make(map[kafkaproto.TopicID]*seeder)}
	s.topicRestorer = topicRestorer{s: s, jobs: make(map[kafkaproto.TopicID]*topicJob)}
	s.topicRestorer.wake = o.Tasks.Loop(s.topicRestorer.step)
	s.pauseTimer.s = s
	s.pauseTimer.wake = o.Tasks.Loop(s.pauseTimer.step)
	return s
}

// Close ends all seeding permanently.
func (s *Service) Close() {
	s.StopSeeding()
	s.topicSeeders.stop(math.MaxInt64, func(kafkaproto.TopicID) bool { return true })
}

// Start starts the service, and subscribes it to the metadata.
func (s *Service) Start() {
	s.o.Controller.Subscribe(s.imageChanged)
	method.Handle(s.o.Peers, s.respond)
	s.wake(0)
}

// StopSeeding returns once the service no longer writes to any log. Call it before a restored partition is opened.
func (s *Service) StopSeeding() { s.seeder.halt(func() { s.seeder.stopped = true }) }

// Failure returns the error of the last backup, or "", and since when backups fail by the monotonic clock.
func (s *Service) Failure() (text string, since time.Duration) {
	f := cmp.Or(s.failure.Load(), new(failure))
	return f.text, f.since
}

func (s *Service) imageChanged(old, img *meta.Image) {
	s.seeder.start(img)
	s.topicSeeders.start(img)
	s.topicRestorer.imageChanged(old, img)
	s.pauseTimer.imageChanged(img)
	s.released.imageChanged(old, img)
	if seen := s.sighting.Load(); seen == nil || seen.backup != img.LastBackup() {
		s.sighting.Store(&sighting{backup: img.LastBackup(), at: s.o.Clock.Steady()})
	}
	if was, is := old.Restore(), img.Restore(); was != is {
		if interrupt := s.interrupt.Load(); interrupt != nil && was != nil && is != nil && is.Cancelling && !was.Cancelling {
			(*interrupt)()
		}
		s.wake(0)
	}
}

// step does the work of the active controller.
func (s *Service) step(ctx context.Context) time.Duration {
	var err error
	wait := min(s.o.Config.Broker().Remote.UploadInterval, time.Second)
	switch img := s.o.Controller.Image(); {
	case !s.o.Controller.Leadership().Ready || img.FeatureLevel() < feature.Level6:
		s.writer, s.restorer = &writer{s: s}, &restorer{s: s}
		s.settler.positions.Reset(nil)
		s.settler.starts.Reset(nil)
		s.settler.previous = nil
		s.failure.Store(nil)
	case img.Restoring():
		s.writer = &writer{s: s} // the first backup follows the restore at once
		s.failure.Store(nil)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		s.interrupt.Store(&cancel)
		wait, err = pollInterval, s.restorer.step(ctx, img)
	default:
		s.restorer, err = &restorer{s: s}, s.writer.step(ctx, img)
	}
	if err == nil {
		s.backoff = 0
		return wait
	}
	s.backoff = min(max(2*s.backoff, pollInterval), maxBackoff)
	return s.backoff
}

func (s *Service) watched() bucket.Store { return tiering.Watched(s.o.Bucket, s.o.Clock, storeTimeout) }

// submit runs a metadata command and returns once this broker has applied it.
func (s *Service) submit(ctx context.Context, cmd meta.Command) error {
	ctx, cancel := task.WithTimeout(ctx, s.o.Clock, commandTimeout)
	defer cancel()
	_, err := task.Await(ctx, func(done func(meta.Result, error)) { s.o.Controller.Submit(cmd, done) })
	return err
}

// freshImage returns an image with everything that was committed before the call.
func (s *Service) freshImage(ctx context.Context) (*meta.Image, error) {
	ctx, cancel := task.WithTimeout(ctx, s.o.Clock, commandTimeout)
	defer cancel()
	err := task.AwaitErr(ctx, s.o.Controller.Refresh)
	return s.o.Controller.Image(), err
}

func (s *Service) nowMs() int64 { return clock.Stamp(s.o.Clock) }

// inParallel calls work for each item on a few goroutines. It starts no more calls after the first error, and returns it.
func inParallel[T any](ctx context.Context, workers int, items []T, work func(T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	task.Parallel(ctx, min(workers, len(items)), func(int) {
		for n := next.Add(1); n <= int64(len(items)) && ctx.Err() == nil; n = next.Add(1) {
			if err := work(items[n-1]); err != nil {
				cancel(err)
			}
		}
	})
	return context.Cause(ctx)
}

// retry repeats an attempt a few times, so that one failed request to the store does not undo thousands.
func (s *Service) retry(ctx context.Context, attempt func() error) error {
	for wait := pollInterval; ; wait *= 2 {
		err := attempt()
		if err == nil || errors.Is(err, meta.ErrNewerRelease) || wait > 4*pollInterval || task.Sleep(ctx, s.o.Clock, wait) != nil {
			return err
		}
	}
}
