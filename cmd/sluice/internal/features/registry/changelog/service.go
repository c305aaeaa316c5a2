package changelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// pollInterval is how often a broker looks for new records and for a change of leadership.
const pollInterval = 200 * time.Millisecond

// Options are the parts of the broker that a Service uses.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Config *config.Resolver
	Engine *engine.Engine
	Submit func(meta.Command, func(meta.Result, error))
	// Refresh calls done once ImageChanged has seen everything that was committed before the call.
	Refresh func(done func(error))
}

// Service follows and publishes on the partitions that its broker leads.
type Service struct {
	o         Options
	image     atomic.Pointer[meta.Image]
	stop      context.CancelFunc
	start     func()
	wake      chan struct{}
	running   sync.WaitGroup
	publisher publisher

	mu      sync.Mutex
	closed  bool
	failure string
}

// New returns a service that waits for ImageChanged.
func New(o Options) *Service {
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{o: o, stop: stop, wake: make(chan struct{}, 1)}
	s.image.Store(meta.Empty())
	s.start = sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.closed {
			s.running.Go(func() { s.run(ctx) })
		}
	})
	return s
}

// Following returns the topic that the registry follows, or "".
func Following(img *meta.Image, settings *config.Resolver) string {
	if img.FeatureLevel() < feature.Level6 {
		return ""
	}
	if topic := settings.Layers().BrokerText(config.RegistryFollowKey); topic != "" {
		return topic
	}
	id, offset := img.Schemas().Followed()
	if t := img.Topic(meta.SchemasTopic); t != nil && (img.Mirrored(t.Name) != nil || t.ID == id && offset != meta.FollowEnded) {
		return t.Name
	}
	return ""
}

// ImageChanged is a subscriber of the controller.
func (s *Service) ImageChanged(_, img *meta.Image) {
	s.image.Store(img)
	if _, _, bytes := img.Schemas().Size(); bytes > 0 || Following(img, s.o.Config) != "" {
		s.start()
		s.kick()
	}
}

func (s *Service) kick() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Close stops the service and waits for it.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stop()
	s.running.Wait()
}

func (s *Service) run(ctx context.Context) {
	timer := s.o.Clock.AfterFunc(pollInterval, s.kick)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		img := s.image.Load()
		s.report(errors.Join(s.follow(ctx, img), s.publish(ctx, img)))
		timer.Reset(pollInterval)
	}
}

// report logs a failure once. The errors of a failover are no failure: the next leader continues.
func (s *Service) report(err error) {
	failure := ""
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.InvalidUpdateVersion) {
		failure = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if failure != "" && failure != s.failure {
		s.o.Logger.Warn("failed to exchange schemas with a topic; retrying", "error", failure)
	}
	s.failure = failure
}

// await calls start and waits for the error that it reports.
func await(ctx context.Context, start func(done func(error))) error {
	done := make(chan error, 1)
	start(func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// led returns the only partition of a topic if this broker leads it.
func led(e *engine.Engine, t *meta.Topic) *engine.Partition {
	if t == nil {
		return nil
	}
	if p := e.Get(t.Name, 0); p != nil && p.ID().Topic == t.ID && p.Offline() == nil && p.Leadership().Ready {
		return p
	}
	return nil
}

// Note describes what an operator should know about the registry, or returns "".
func (s *Service) Note() string {
	notes := Findings(s.image.Load(), s.o.Config)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure != "" {
		notes = append(notes, s.failure)
	}
	return strings.Join(notes, "; ")
}

// Findings returns the problems of the registry that every broker can see in an image.
func Findings(img *meta.Image, settings *config.Resolver) (all []string) {
	schemas := img.Schemas()
	var first *meta.Schema
	invalid := 0
	for d := range schemas.Invalid() {
		if !schemas.Hidden(d) {
			if invalid++; first == nil {
				first = d
			}
		}
	}
	if first != nil {
		all = append(all, fmt.Sprintf("%d imported schemas cannot be parsed, so their records cannot be validated or filtered (id %d: %q)",
			invalid, first.ID, first.Invalid))
	}
	if _, _, bytes := schemas.Size(); bytes > meta.MaxSchemaBytes*9/10 {
		all = append(all, fmt.Sprintf("the schemas take %d of %d MiB: delete unused subjects permanently", bytes>>20, meta.MaxSchemaBytes>>20))
	}
	id, _ := schemas.Followed()
	switch topic := Following(img, settings); {
	case topic == "":
	case !followable(img.Topic(topic)):
		all = append(all, fmt.Sprintf("the followed topic %.250q does not exist with exactly one partition: correct %s", topic, config.RegistryFollowKey))
	case img.Topic(topic).ID == id && schemas.FollowProblem() != "":
		all = append(all, fmt.Sprintf("records of the followed topic %s were skipped, the first at %s", topic, schemas.FollowProblem()))
	}
	return all
}
