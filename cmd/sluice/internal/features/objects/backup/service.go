package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/internal/host/groupstore"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// storeTimeout bounds a request for a backup or a manifest, and commandTimeout one to the controller or a peer.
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
	Clock      clock.Clock
	Logger     *slog.Logger
	Config     *config.Resolver
	Controller *quorum.Controller
	Store      *store.Store
	Gate       *gate.Gate
	Engine     *engine.Engine
	Groups     *group.Service
	Shares     *share.Service
	Authorizer *authz.Authorizer
	Bucket     Bucket
	// Claim takes over the prefix. Bucket.Owned becomes true once the previous owner can no longer write.
	Claim func(context.Context) error
	// FenceTime is how long that takes.
	FenceTime func() time.Duration
	// Ownership explains why Bucket.Owned is false.
	Ownership func() ownership.Status
	// EnsureTopic creates an internal topic.
	EnsureTopic func(name string) error
	// Leader finds the live leader of a partition.
	Leader func(kafkaproto.PartitionID) (kafkaproto.NodeID, bool)
	// Up and Stream reach other brokers. A single-node broker has neither.
	Up     func(kafkaproto.NodeID) bool
	Stream func(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error)
}

// Service runs this broker's part of backups and of a restore.
type Service struct {
	o        Options
	ctx      context.Context
	cancel   context.CancelFunc
	done     chan struct{}
	wake     chan struct{}
	seeder   *seeder
	released releasedStarts
	// interrupt ends the running step of a restore.
	interrupt atomic.Pointer[context.CancelFunc]
	// planning limits the plans for clients to one at a time, because each holds a whole backup.
	planning sync.Mutex
	failure  atomic.Pointer[string] // of the last backup
}

// New returns a Service that is idle until Start. It must be closed.
func New(o Options) *Service {
	s := &Service{o: o, done: make(chan struct{}), wake: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.seeder = &seeder{s: s}
	return s
}

// Start starts the service, and subscribes it to the metadata.
func (s *Service) Start() {
	s.o.Controller.Subscribe(s.imageChanged)
	go s.run()
}

// Close stops the service and waits for its goroutines.
func (s *Service) Close() {
	s.cancel()
	s.StopSeeding()
	<-s.done
}

// StopSeeding returns once the service no longer writes to any log. Call it before a restored partition is opened.
func (s *Service) StopSeeding() { s.seeder.stop() }

// Note describes a restore that is running, or why backups fail on this node. Otherwise it returns "".
func (s *Service) Note() string {
	if img := s.o.Controller.Image(); img.Restoring() {
		return "a restore from object storage is running; sluice cluster restore shows its progress"
	}
	if failure := s.failure.Load(); failure != nil {
		return "the last backup failed: " + *failure
	}
	return ""
}

func (s *Service) imageChanged(old, img *meta.Image) {
	s.seeder.start(img)
	if was, is := old.Restore(), img.Restore(); was != is {
		if interrupt := s.interrupt.Load(); interrupt != nil && was != nil && is != nil && is.Cancelling && !was.Cancelling {
			(*interrupt)()
		}
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// run does the work of the active controller.
func (s *Service) run() {
	defer close(s.done)
	w, r := &writer{s: s}, &restorer{s: s}
	for backoff := pollInterval; s.ctx.Err() == nil; {
		var err error
		wait := min(s.o.Config.Broker().Remote.UploadInterval, time.Second)
		switch img, lead := s.o.Controller.Image(), s.o.Controller.Leadership(); {
		case !lead.Leading || !lead.Ready || img.FeatureLevel() < feature.Level6:
			w, r = &writer{s: s}, &restorer{s: s}
			s.failure.Store(nil)
		case img.Restoring():
			w = &writer{s: s} // the first backup follows the restore at once
			s.failure.Store(nil)
			ctx, cancel := context.WithCancel(s.ctx)
			s.interrupt.Store(&cancel)
			wait, err = pollInterval, r.step(ctx, img)
			cancel()
		default:
			r, err = &restorer{s: s}, w.step(s.ctx, img)
		}
		if err != nil {
			wait, backoff = backoff, min(2*backoff, maxBackoff)
		} else {
			backoff = pollInterval
		}
		s.sleep(s.ctx, wait, s.wake)
	}
}

// sleep waits for d or for wake, which may be nil. It reports whether ctx is still live.
func (s *Service) sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	elapsed := make(chan struct{})
	defer s.o.Clock.AfterFunc(d, func() { close(elapsed) }).Stop()
	select {
	case <-elapsed:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// submit runs a metadata command and returns once this broker has applied it.
func (s *Service) submit(ctx context.Context, cmd meta.Command) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	_, err := groupstore.AwaitResult(ctx, func(done func(meta.Result, error)) { s.o.Controller.Submit(cmd, done) })
	return err
}

// freshImage returns an image with everything that was committed before the call.
func (s *Service) freshImage(ctx context.Context) (*meta.Image, error) {
	err := s.submit(ctx, meta.DeleteTopics{})
	return s.o.Controller.Image(), err
}

func (s *Service) nowMs() int64 { return clock.Millis(s.o.Clock.Now()) }

// inParallel calls work for each item on a few goroutines. It starts no more calls after the first error, and returns it.
func inParallel[T any](ctx context.Context, workers int, items []T, work func(T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(workers, len(items)) {
		wg.Go(func() {
			for n := next.Add(1); n <= int64(len(items)) && ctx.Err() == nil; n = next.Add(1) {
				if err := work(items[n-1]); err != nil {
					cancel(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// retry repeats an attempt a few times, so that one failed request to the store does not undo thousands.
func (s *Service) retry(ctx context.Context, attempt func() error) error {
	for wait := pollInterval; ; wait *= 2 {
		err := attempt()
		if err == nil || errors.Is(err, meta.ErrNewerRelease) || wait > 4*pollInterval || !s.sleep(ctx, wait, nil) {
			return err
		}
	}
}
