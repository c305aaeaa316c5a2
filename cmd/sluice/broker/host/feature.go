package host

import (
	"io"
	"log/slog"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// Env is the broker as a feature sees it. Each feature has its own copy.
type Env struct {
	Clock      clock.Clock
	Logger     *slog.Logger
	Random     io.Reader       // nil means crypto/rand
	Network    network.Network // nil means the kernel's
	FS         vfs.FS
	Dir        string // the data directory
	Config     *config.Resolver
	Gate       *gate.Gate
	Store      *store.Store
	Engine     *engine.Engine
	Controller *quorum.Controller
	Authorizer *authz.Authorizer       // nil allows everything
	Audit      *audit.Log              // may be nil
	Uses       *clienthistory.Recorder // may be nil
	// Unopened returns the local replicas that failed to open, which the caller must not modify, and the last error.
	Unopened func() ([]engine.Spec, error)
	// EnsureTopic creates the topic of a coordinator unless it exists.
	EnsureTopic func(topic string) error
	// AuthorizeGroupChange is api.Broker.AuthorizeGroupChange.
	AuthorizeGroupChange func(audit.Actor, meta.AlterResource) (meta.AlterResource, error)
	// CountMirrored is api.Broker.CountMirrored.
	CountMirrored func(mirror, topic string, bytes int64, waits bool)

	// Jobs takes the result of each attempt of a background job, unless that has a kind of problem of its own.
	Jobs *jobs.Tracker
	// Connections, if set, reports the limits of the client listeners.
	Connections func(capacity.Sink)

	// Groups, Shares and Ledgers are nil in the phase BeforePartitions.
	Groups  *group.Service
	Shares  *share.Service
	Ledgers []*usage.Ledger // of the group and transaction coordinators

	Parts     *Parts
	Peers     *Peers
	Tasks     *task.Group    // of this feature alone
	Scheduler task.Scheduler // nil outside a simulation
}

// Phase is the point of a broker's start at which a feature starts. The metadata is current in all of them.
type Phase int

// The phases. Most features need the open partitions and the coordinators, so that phase is the default.
const (
	AfterCoordinators Phase = iota
	BeforePartitions
)

// Feature is a row of features.All.
type Feature struct {
	// Name is what a slow shutdown says that it waits for.
	Name    string
	Phase   Phase
	Metrics []Family
	// Start returns nil, having started nothing, if the feature does not run on this broker.
	Start func(*Env) Part
}

// Part is a running feature. Problems and Collect must not wait for other brokers, and may be called after Close.
type Part interface {
	Problems() []health.Problem
	Collect(Sink)
	// Close is called once, before the feature's Tasks are closed.
	Close()
}

// Quiet is embedded in a Part for the methods that it does not need.
type Quiet struct{}

// Problems returns none.
func (Quiet) Problems() []health.Problem { return nil }

// Collect reports nothing.
func (Quiet) Collect(Sink) {}

// Close does nothing.
func (Quiet) Close() {}

// Family declares a metric.
type Family struct {
	Name    string
	Counter bool // otherwise a gauge
	Help    string
	Labels  []string
}

// Sink takes one series of a declared metric, with the values of its labels.
type Sink func(name string, value float64, labels ...string)

// Flag reports a gauge that is 1 or 0.
func (s Sink) Flag(name string, set bool, labels ...string) {
	value := 0.0
	if set {
		value = 1
	}
	s(name, value, labels...)
}

// Parts are the started features of a broker. It is safe for concurrent use, and a nil Parts is empty.
type Parts struct {
	mu     sync.RWMutex
	all    []started
	closed int
}

type started struct {
	Part
	name  string
	tasks *task.Group
}

// Start starts the features of a phase in order.
func (p *Parts) Start(env Env, phase Phase, features ...Feature) {
	for _, f := range features {
		if f.Phase != phase {
			continue
		}
		own := env
		own.Parts, own.Tasks = p, task.NewGroup(env.Clock, env.Scheduler)
		own.Peers = env.Peers.OwnedBy(own.Tasks)
		if part := f.Start(&own); part != nil {
			p.add(started{part, f.Name, own.Tasks})
		}
	}
}

// Add takes a part that must exist before there is an Env, because the store uses it.
func (p *Parts) Add(name string, part Part) { p.add(started{part, name, task.NewGroup(nil, nil)}) }

func (p *Parts) add(s started) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(p.all, s)
}

func (p *Parts) list() []started {
	if p == nil {
		return nil
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.all
}

// Find returns the first started part of type T, or the zero value. It also finds a part that has been closed.
func Find[T any](p *Parts) (none T) {
	for _, s := range p.list() {
		if part, ok := s.Part.(T); ok {
			return part
		}
	}
	return none
}

// Problems returns the problems of all parts, in start order.
func (p *Parts) Problems() (all []health.Problem) {
	for _, s := range p.list() {
		all = append(all, s.Problems()...)
	}
	return all
}

// Collect reports the metrics of all parts.
func (p *Parts) Collect(sink Sink) {
	for _, s := range p.list() {
		s.Collect(sink)
	}
}

// Close stops the running parts in reverse start order. It calls closing before each.
func (p *Parts) Close(closing func(name string)) {
	p.mu.Lock()
	running := p.all[p.closed:]
	p.closed = len(p.all)
	p.mu.Unlock()
	for _, s := range slices.Backward(running) {
		closing(s.name)
		s.Close()
		s.tasks.Close()
	}
}
