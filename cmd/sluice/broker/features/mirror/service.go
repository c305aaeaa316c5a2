package mirror

import (
	"context"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/hostwatch"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	async "github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// syncInterval is the least time between two copies of topics, settings, ACLs and group offsets.
	syncInterval = 2 * time.Second
	// syncRest times the duration of a copy is also waited, so that a large source is polled less often.
	syncRest = 4
	// maxSyncInterval limits that wait.
	maxSyncInterval = 30 * time.Second
	// requestTimeout bounds a client's request, and one such copy.
	requestTimeout = mirrors.TimeoutMillis * time.Millisecond
)

// Service does one broker's share of the work of all mirrors.
type Service struct {
	o     *host.Env
	image atomic.Pointer[meta.Image] // the engine and the handlers have applied it
	// appending is read-locked from the check of a mirror's version to the end of the append (M5).
	appending sync.RWMutex
	// draft is set in the copy that a preview uses. Its commands change only its own image.
	draft   bool
	leases  compactionLeases
	windows windowPool
	// vanished is shared, because one request opens up to four clients of a source.
	vanished *hostwatch.Memory

	mu      sync.Mutex
	runners map[string]*runner
	closed  bool
}

// runner is one mirror on this broker, for one set of connection settings.
type runner struct {
	*Service
	name     string
	settings mirrors.Source
	source   source
	log      *slog.Logger
	stop     context.CancelFunc
	copier   *copier
	groups   groupSync
	held     held
	searched atomic.Pointer[search] // the last one, or nil

	topicNotes, groupNotes noteBoard
}

// Feature must start after the engine and the handlers have subscribed to the metadata.
var Feature = host.Feature{Name: "mirrors", Metrics: metrics, Start: start}

func start(env *host.Env) host.Part {
	env.Logger = env.Logger.With("component", "mirror")
	s := &Service{o: env, vanished: new(hostwatch.Memory), runners: make(map[string]*runner)}
	env.Gate.RequireSource(s.leases.valid)
	env.Controller.Subscribe(s.imageChanged)
	method.Handle(env.Peers, s.respond)
	return s
}

// Close cancels the tasks of all mirrors on this broker.
func (s *Service) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, r := range s.runners {
		r.stop()
	}
}

func (s *Service) imageChanged(_, img *meta.Image) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.image.Store(img)
	for name, r := range s.runners {
		if m := img.Mirror(name); m == nil || m.State == mirrors.Promoted || !reflect.DeepEqual(m.Source, r.settings) {
			r.stop()
			delete(s.runners, name)
		}
	}
	for m := range img.Mirrors() {
		if m.State != mirrors.Promoted && s.runners[m.Name] == nil && !s.closed {
			s.startLocked(m)
		}
	}
}

func (s *Service) newRunner(m *meta.Mirror) *runner {
	r := &runner{Service: s, name: m.Name, settings: m.Source, log: s.o.Logger.With("mirror", m.Name)}
	r.groups.running = make(networkLock, 1)
	return r
}

func (s *Service) startLocked(m *meta.Mirror) {
	r := s.newRunner(m)
	var err error
	if r.source, err = connect(s.o.Network, s.vanished, m.Name, m.Source); err != nil {
		r.log.Error("the mirror cannot start; replace its connection settings with sluice mirror alter", "error", err)
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	r.stop, r.copier, s.runners[m.Name] = stop, newCopier(r), r
	s.o.Tasks.Go(func(context.Context) {
		defer r.source.Close()
		r.copier.run(ctx)
	})
	s.o.Tasks.Go(func(context.Context) { r.renewCompaction(ctx) })
	s.o.Tasks.Go(func(context.Context) {
		r.repeat(ctx, &r.topicNotes, func(ctx context.Context, m *meta.Mirror) notes {
			if !s.o.Controller.Leadership().Leading {
				return nil
			}
			return r.syncMetadata(ctx, m, searchInterval)
		})
	})
	s.o.Tasks.Go(func(context.Context) {
		r.repeat(ctx, &r.groupNotes, func(ctx context.Context, m *meta.Mirror) notes {
			began := s.o.Clock.Steady()
			found := append(r.syncGroups(ctx, m, r.ledShards(), false), r.checkProducerIDs(ctx, m)...)
			r.offerStarts(ctx, m) // after the positions, which should not fall behind a log start
			r.held.notePoll(s.o.Clock.Steady() - began)
			return found
		})
	})
}

// repeat calls step periodically while the mirror is active.
func (r *runner) repeat(ctx context.Context, board *noteBoard, step func(context.Context, *meta.Mirror) notes) {
	for wait := syncInterval; r.sleep(ctx, wait); {
		began := r.o.Clock.Steady()
		if m := r.image.Load().Mirror(r.name); m != nil && m.State == mirrors.Active {
			bounded, cancel := context.WithTimeout(ctx, requestTimeout)
			if found := step(bounded, m); ctx.Err() == nil && r.isCurrent(m) {
				board.replace(found, r.log)
			}
			cancel()
		}
		wait = restAfter(r.o.Clock.Steady() - began)
	}
}

// restAfter returns the pause that follows a poll of the source.
func restAfter(took time.Duration) time.Duration {
	return min(max(syncInterval, syncRest*took), maxSyncInterval)
}

func (s *Service) runner(name string) (*runner, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.runners[name]; r != nil {
		return r, nil
	}
	return nil, kafkaproto.Faultf(kerr.BrokerNotAvailable, "mirror %s is not running on broker %d", name, s.o.Controller.NodeID())
}

// isCurrent reports whether the mirror is still at the version of m.
func (s *Service) isCurrent(m *meta.Mirror) bool {
	now := s.image.Load().Mirror(m.Name)
	return now != nil && now.Version == m.Version
}

// sleep waits for d and reports whether ctx is still alive.
func (s *Service) sleep(ctx context.Context, d time.Duration) bool {
	return async.Sleep(ctx, s.o.Clock, d) == nil
}

// submit runs a metadata command and returns once this broker has applied it.
func (s *Service) submit(ctx context.Context, cmd meta.Command) (meta.Result, error) {
	if s.draft {
		return s.submitToDraft(ctx, cmd)
	}
	return async.Await(ctx, func(done func(meta.Result, error)) { s.o.Controller.Submit(cmd, done) })
}

// ownerOf returns the actor of everything that a mirror does.
func ownerOf(m *meta.Mirror) audit.Actor { return authz.ActorOf(m.Author()) }

// require checks a permission of the mirror's owner.
func (s *Service) require(m *meta.Mirror, op acl.Operation, resource acl.Resource) error {
	switch stop := s.o.Authorizer.AuthorStop(s.o.Controller.Image(), m.Author(), op, resource); {
	case stop == nil:
		return nil
	case stop.Deleted || stop.Blocked:
		return s.ownerRevoked(m)
	}
	return stopf("the mirror's owner %s needs %s permission on %s", m.Owner, op, resource)
}

func (s *Service) ownerRevoked(m *meta.Mirror) error {
	if s.o.Controller.Image().ACLs().BlockOn(m.Author().Identity()) != nil {
		return stopf("the mirror's owner %s is blocked; %s", m.Owner, authors.Remedy)
	}
	return stopf("the mirror's owner %s is a deleted user; %s", m.Owner, authors.Remedy)
}

// led returns a partition if this broker serves it.
func (s *Service) led(t *meta.Topic, n int) *engine.Partition {
	if p := s.o.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}); p != nil && p.Serving() {
		return p
	}
	return nil
}

// topicsOf returns the local topics of a mirror.
func topicsOf(img *meta.Image, mirror string) (topics []*meta.Topic) {
	for _, link := range img.MirroredBy(mirror) {
		if t := img.Topic(link.Name); t != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

// ledPartitions returns the partitions of a mirror that this broker leads, sorted by topic.
func (s *Service) ledPartitions(img *meta.Image, mirror string) (all []*engine.Partition) {
	for _, t := range topicsOf(img, mirror) {
		for n := range t.Partitions {
			if p := s.led(t, n); p != nil {
				all = append(all, p)
			}
		}
	}
	return all
}
