package assembly

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/mirror"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/remoteadmin"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry"
	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn/pid"
)

// Broker is an assembled broker without listeners. The caller must not change its fields.
type Broker struct {
	Gate       *gate.Gate
	Store      *store.Store       // set by Recover
	Engine     *engine.Engine     // set by OpenMetadata
	Controller *quorum.Controller // set by OpenMetadata
	API        *api.Broker        // set by Start
	Peers      *host.Peers        // handlers may be added at once, and requests sent after Start

	o            Options
	network      host.Network
	handlers     *task.Group // the peer requests that no feature serves
	parts        host.Parts
	peers        *peers // nil on a single-node broker
	metadataTerm uint64 // before this start
	partitions   *partitionSet
	lease        *settingsLease // nil on a single-node broker
	coordinators coordinators
	closing      atomic.Pointer[string]
	objects      objects.Storage
	fields       *registry.Fields
	tenures      *forward.Tenures
}

// New returns a broker with nothing open. Call Recover, OpenMetadata and Start in that order, and Close at any point
// afterwards, even if one of them failed.
func New(o Options) *Broker {
	var clocks *clockWatch
	if o.Cluster != nil {
		clocks = &clockWatch{clock: &clock.Compared{Clock: o.Clock}, logger: o.Logger, node: o.Cluster.Membership.Identity.NodeID}
		o.Clock = clocks.clock
	}
	b := &Broker{o: o, network: host.Network{Clock: o.Clock}, handlers: task.NewGroup(o.Clock, o.scheduler())}
	b.tenures = forward.NewTenures()
	b.Peers = host.NewPeers(&b.network, b.handlers)
	if o.Simulation != nil {
		b.network.Ask = o.Simulation.Ask
	}
	b.partitions, b.fields = newPartitionSet(b), registry.NewFields(o.Clock)
	b.parts.Add("schema fields", b.fields)
	b.parts.Add("object storage", &b.objects)
	b.Gate = gate.New(b.o.Logger, b.partitions.unconfirmed.Load)
	if o.Cluster != nil {
		b.peers = &peers{Cluster: *o.Cluster, b: b, clocks: clocks}
		b.parts.Add("the comparison of clocks", clocks)
		b.lease = &settingsLease{clock: o.Clock, tasks: task.NewGroup(o.Clock, o.scheduler())}
		b.Gate.RequireCurrent(b.lease.current)
	}
	return b
}

// Recover opens the data directory and recovers its logs.
func (b *Broker) Recover() error {
	cfg := b.o.Config.Broker()
	o := store.Options{
		FS: b.o.FS, Dir: b.o.Dir, Clock: b.o.Clock, Logger: b.o.Logger, Random: b.o.Random,
		Manual: b.o.Simulation != nil, OnFailed: b.o.OnFailed, KeepOutage: true, KeepJournalLoss: b.peers == nil,
		Reserve: cfg.DiskReserve, RetentionInterval: cfg.RetentionInterval, HoldsPending: b.coordinators.starting,
		Gate: b.Gate, Cleaner: cleanerOptions(cfg), Schemas: b.fields.For, WALDir: cfg.WALDir,
		Keys:  store.KeyOptions{BytesPerSec: cfg.KeyIndexRate, Memory: cfg.KeyIndexMemory},
		Scrub: store.ScrubOptions{Interval: cfg.ScrubInterval, BytesPerSec: cfg.ScrubRate},
	}
	if o.WALBytes, o.WALCompression = max(cfg.WALBytes, 0), cfg.WALCompression; cfg.WALBytes == 0 {
		o.WALBytes = -1 // disabled
	}
	if b.o.Bucket != nil {
		level := func() feature.Level { return b.Controller.Image().FeatureLevel() }
		b.objects.Attach(b.o.Bucket, &o, b.o.Config, level, b.o.scheduler())
	}
	if b.o.TuneStore != nil {
		b.o.TuneStore(&o)
	}
	s, err := store.Open(o)
	if err != nil {
		return fmt.Errorf("open the data directory: %w", err)
	}
	b.objects.Store.Store(s)
	metadata, _ := quorum.MetadataPartition()
	b.Store, b.metadataTerm = s, s.RaftTerm(metadata)
	return nil
}

// OpenMetadata starts the engine and the controller. It does not wait for other brokers.
func (b *Broker) OpenMetadata() error {
	eo := engine.Options{
		Store: b.Store, Clock: b.o.Clock, Logger: b.o.Logger, LagMax: b.o.Config.Broker().ReplicaLagMax,
		Manual: b.o.Simulation != nil, OnLeadership: b.leadershipChanged, OnStranded: b.o.OnStranded,
		LazyCommit: !b.o.Config.Broker().SelectByRack, MayReplace: b.objects.MayReplace,
	}
	qo := quorum.Options{
		Store: b.Store, FS: b.o.FS, Dir: b.o.Dir, Config: b.o.Config, Clock: b.o.Clock, Logger: b.o.Logger,
		Gate: b.Gate, Endpoints: b.o.Endpoints, Random: b.o.Random, OnFailed: b.o.OnFailed,
	}
	var err error
	if b.peers != nil {
		err = b.peers.open(eo, qo)
	} else {
		b.Engine = engine.New(eo)
		b.Controller, err = quorum.Open(qo)
	}
	if err != nil {
		return fmt.Errorf("open the metadata: %w", err)
	}
	b.network.Self, b.network.Engine = b.Controller.NodeID(), b.Engine
	return nil
}

// Start opens the partitions and the coordinators; API can then serve requests. Call it only after Controller.Enrolled
// is closed: until then the metadata may be that of the previous run.
func (b *Broker) Start() error {
	if b.peers != nil {
		b.peers.startBalancer()
	}
	if err := b.finishDeletions(); err != nil {
		return fmt.Errorf("finish deletions: %w", err)
	}
	self := b.Controller.NodeID()
	b.API = &api.Broker{
		Engine: b.Engine, Controller: b.Controller, Config: b.o.Config, PIDs: pid.New(b.Controller, self),
		Clock: b.o.Clock, Log: b.o.Logger.With("component", "api"),
		NodeID: self, ClusterID: b.Controller.ClusterID(), Advertise: b.o.Advertise, Features: &b.parts, Cluster: b.Peers,
		Views: view.NewSet(view.Options{FS: b.o.FS, Dir: b.o.Dir, Clock: b.o.Clock, Logger: b.o.Logger, Jobs: b.Store.Jobs()}),
	}
	if b.o.Simulation != nil {
		b.API.Scheduler = b.o.Simulation.Scheduler
	}
	b.API.Tasks = task.NewGroup(b.o.Clock, b.API.Scheduler)
	b.API.Quotas = b.newQuotaMeter()
	b.API.Uses = b.openClientHistory()
	if b.peers != nil {
		b.API.Lease = authz.NewLease(b.o.Config.Static().Authorization(), b.o.Clock, b.o.Logger, b.lease.last)
	}
	acls := func() *acl.Set {
		if b.API.Lease.Expired() {
			return nil
		}
		return b.Controller.Image().ACLs()
	}
	b.API.Authorizer, b.API.Audit = authz.New(b.o.Config.Static().Authorization(), acls, b.o.Audit).WithJobs(b.Controller.Image), b.o.Audit
	if b.API.Authorizer == nil && b.Controller.Image().ACLs().Len() > 0 {
		b.o.Logger.Warn("the cluster has ACLs, but this node has no authorizer; set authorizer.class.name", "acls",
			b.Controller.Image().ACLs().Len())
	} else if n := authz.GroupACLs(b.Controller.Image().ACLs(), acl.AnyPermission); n > 0 {
		b.o.Logger.Info("the cluster has ACLs for groups, which apply to the groups of sluice.oauthbearer.groups.claim", "acls", n)
	}
	if b.peers != nil {
		b.API.Peers = clientPeers{Member: b.peers.member, b: b}
	}
	b.startFeatures(host.BeforePartitions)
	schemas := host.Find[*registry.Part](&b.parts)
	b.API.Registry, b.API.Schemas = schemas.API, schemas.Catalog
	b.Controller.Subscribe(func(_, img *meta.Image) { b.API.PIDs.SkipBelow(img.LowestProducerID()) })
	b.Controller.Subscribe(b.partitions.imageChanged)
	if b.lease != nil {
		b.lease.node = self
		every := settingsRenewal
		if bound := b.o.Config.Static().Authorization().MaxStaleness; bound > 0 {
			every = min(every, bound/4)
		}
		b.lease.start(every, b.Controller.Refresh, b.API.Lease.LogChange)
		b.parts.Add("the lease of the settings", b.lease)
	}
	b.coordinators.open(b)
	if err := b.Store.ClearOutage(); err != nil { // the transactions are reconciled
		b.o.Logger.Warn("failed to record the recovery from a power loss; the next start aborts open transactions again", "error", err)
	}
	b.startFeatures(host.AfterCoordinators)
	b.API.Mirrors, b.API.Remote = host.Find[*mirror.Service](&b.parts), host.Find[*remoteadmin.Service](&b.parts)
	b.API.Backups = b.objects.Backups.Load()
	b.API.Start()
	if b.peers != nil {
		b.startForwarding()
	}
	b.Peers.HandleStream(api.MethodFind, func(ctx context.Context, _ kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
		return b.API.StreamFound(ctx, body)
	})
	return nil
}

func (b *Broker) leadershipChanged(p *engine.Partition, lead engine.Leadership) {
	if b.peers != nil {
		b.tenures.Note(p.ID(), lead.Leading, b.o.Clock.Steady())
		b.peers.member.Leadership(p, lead)
	}
	b.coordinators.leadershipChanged(p, lead)
	b.Tiering().Track(p)
	if b.o.OnLeadership != nil {
		b.o.OnLeadership(p, lead)
	}
}

// applySettings passes the dynamic broker settings to the parts that keep a copy of them.
func (b *Broker) applySettings() {
	cfg := b.o.Config.Broker()
	b.Engine.SetCatchUpRate(cfg.CatchUpRate)
	b.Engine.SetFetchRate(cfg.FetchRate)
	b.Engine.SetLeaderRebalance(cfg.LeaderRebalance)
	b.Engine.SetAdmissionDelay(cfg.AdmissionDelay)
	b.Store.SetCleaner(cleanerOptions(cfg))
	if r := b.objects.Reader; r != nil {
		r.SetLimits(remote.Limits{FetchBytesPerSec: cfg.Remote.FetchRate, IndexCacheBytes: cfg.Remote.IndexCacheBytes})
	}
	if b.o.OnSettings != nil {
		b.o.OnSettings()
	}
}

func cleanerOptions(cfg *config.Broker) store.CleanerOptions {
	c := &cfg.Cleaner
	return store.CleanerOptions{Enabled: c.Enabled, Backoff: c.Backoff, BytesPerSec: c.BytesPerSec, DedupeBytes: c.DedupeBytes}
}

// Unopened returns how many local replicas failed to open and are being retried, and the most recent error.
func (b *Broker) Unopened() (int, error) {
	left, err := b.partitions.retry.status()
	return len(left), err
}

// StopCoordinators ends background retries and fails the requests that wait in a coordinator, so that a server can
// shut down without waiting for them. Calling it before Close is optional.
func (b *Broker) StopCoordinators() {
	defer b.closing.Store(nil)
	b.closing.Store(new("partitions that are being opened"))
	b.partitions.retry.close()
	b.partitions.queue.close()
	b.parts.Close(func(name string) { b.closing.Store(&name) })
	b.closing.Store(new("requests of other brokers"))
	b.handlers.Close()
	for _, c := range slices.Backward(b.coordinators.take()) {
		b.closing.Store(&c.name)
		c.Close()
	}
}

// Close stops all parts that were opened. The server must have stopped before. Call it once.
func (b *Broker) Close() error {
	b.StopCoordinators()
	defer b.closing.Store(nil)
	var errs []error
	closePart := func(name string, stop func() error) {
		b.closing.Store(&name)
		if err := stop(); err != nil {
			errs = append(errs, fmt.Errorf("close %s: %w", name, err))
		}
	}
	if b.API != nil {
		b.closing.Store(new("forwarded batches"))
		b.API.Forwarder.Close()
		b.closing.Store(new("the client history"))
		b.API.Uses.Close()
	}
	if b.peers != nil { // a replicated controller uses the engine
		closePart("the metadata", b.peers.close)
	}
	b.closing.Store(new("partitions"))
	if b.Engine != nil {
		b.Engine.Close()
	}
	if b.API != nil {
		b.API.Close()
		b.API.Views.Close()
	}
	if b.peers == nil && b.Controller != nil {
		closePart("the metadata", b.Controller.Close)
	}
	if b.Store != nil {
		closePart("the data directory", b.Store.Close)
	}
	if r := b.objects.Reader; r != nil {
		b.closing.Store(new("downloads"))
		r.Close()
	}
	return errors.Join(errs...)
}

// Closing names the part that StopCoordinators or Close is waiting for, or returns "" if neither is running.
func (b *Broker) Closing() string {
	if name := b.closing.Load(); name != nil {
		return *name
	}
	return ""
}
