package share

import (
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	sweepInterval = 5 * time.Second
	// sweepsPerCheck is how often a leader checks its state epochs, in case it missed a deletion.
	sweepsPerCheck = 60
)

// Groups is the local group coordinator.
type Groups interface {
	// ShareEnabled fails unless the cluster's feature levels allow share groups.
	ShareEnabled() error
	// ShareGroupStatus reports whether a share group has no members. With create it creates a missing group.
	ShareGroupStatus(group string, create bool, done func(empty bool, err error))
}

// Peers is the other brokers of a cluster.
type Peers interface {
	Leader(id kafkaproto.PartitionID) (kafkaproto.NodeID, kafkaproto.LeaderEpoch, bool)
	Call(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error)
}

// Options are the surroundings of a Service. Only Peers, Ask and Workers are optional.
type Options struct {
	Clock  clock.Clock
	Logger *slog.Logger
	Config *config.Resolver
	Engine *engine.Engine
	Groups Groups
	Image  func() *meta.Image
	// CheckDeadLetters fails if the author of a group's dead-letter settings may not write the letters of a topic.
	CheckDeadLetters func(image *meta.Image, group, topic string) error
	// MayFilter reports whether the author of a group's filter may skip the records of a topic. Nil allows all.
	MayFilter func(image *meta.Image, group, topic string) bool
	// OnLetterTopic is called after the automatic creation of a dead-letter topic. It may be nil.
	OnLetterTopic func(topic string)
	// Submit sends a command to the controller.
	Submit func(meta.Command, func(meta.Result, error))
	// Refresh calls done once Image includes everything that was committed before the call.
	Refresh func(done func(error))
	// Open returns the log of a partition of meta.ShareGroupState.
	Open func(partition int32) (coord.Log, error)
	// EnsureTopic creates meta.ShareGroupState; see coord.HomeOptions.
	EnsureTopic func() error
	Peers       Peers
	// Ask replaces Peers.Call in a simulation.
	Ask func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
	// Workers run the coordinator's shards. With 0 the service starts no goroutines at all.
	Workers int
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Service is a broker's share partition leader and share coordinator. A method with a done function calls it exactly
// once, possibly before it returns.
type Service struct {
	o      Options
	log    *slog.Logger
	steady clock.Anchor
	tasks  *route.Tasks
	router *route.Router
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	coordinator *coordinator
	partitions  partitions
	sessions    sessions
	transfers   transfers
	opening     openingHolds
}

// New starts a Service.
func New(o Options) *Service {
	s := &Service{o: o, log: o.Logger.With("component", "share"), tasks: route.NewTasks(o.Clock, o.Workers == 0)}
	s.steady = clock.NewAnchor(o.Clock)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.router = route.New(route.Options{Tasks: s.tasks, Locate: s.locate, Serve: s.serve, Call: s.call})
	s.coordinator = newCoordinator(s)
	s.scheduleSweep(1)
	return s
}

func (s *Service) scheduleSweep(n int) {
	s.tasks.After(sweepInterval, func() {
		for _, p := range s.partitions.all() {
			p.maintain()
			if n%sweepsPerCheck == 0 {
				p.checkEpoch(func() {})
			}
		}
		s.openListed()
		s.coordinator.sweep()
		s.sessions.sweep(s.holdsLocks)
		s.releaseOpened()
		s.transfers.forget(s.now().Steady - transferIdleMs)
		s.scheduleSweep(n + 1)
	})
}

// Close completes the waiting requests and stops all goroutines.
func (s *Service) Close() {
	for _, p := range s.partitions.close() {
		p.mu.Lock()
		p.drop(errStopping)
		p.mu.Unlock()
	}
	for _, x := range s.sessions.close() {
		x.stop()
	}
	s.cancel()
	s.router.Close()
	s.coordinator.home.Close()
	s.tasks.Close()
	s.transfers.forget(math.MaxInt64)
	s.coordinator.shards.Close()
	s.coordinator.home.Wait()
}

func (s *Service) now() coord.Now {
	return coord.ReadNow(s.o.Clock, s.steady)
}

func (s *Service) settings(group string) *config.ShareSettings {
	return &s.o.Image().GroupSettings(group, s.o.Config.Layers()).Share
}

func (s *Service) writeTimeout() time.Duration { return s.o.Config.Broker().Share.WriteTimeout }
