package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/assembly"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// Options is what a broker is started with.
type Options struct {
	// Static holds the broker's settings, from config.NewStatic. If it is nil, the defaults apply.
	Static *config.Static
	// Warnings are those of config.NewStatic, which the caller logs. The broker lists the ignored settings among them.
	Warnings []config.Warning
	// Dir is the data directory; it is made when missing.
	Dir string
	// Logger receives the broker's log. If it is nil, slog.Default is used.
	Logger *slog.Logger
	// Version is what the build calls itself, for metrics.
	Version string
	// OnFailed is told when the data directory can take no more writes: the process must end. That includes a path of
	// Dir or sluice.wal.dir that has come to lead to another directory.
	OnFailed func(error)
	// Reread, if set, reads Static and Dir from their sources again, so that health can report a change with which a restart
	// would fail.
	Reread func() (static *config.Static, dir string, err error)
	// WrapFS, if set, wraps the file system of the data directory, for example to inject faults.
	WrapFS func(vfs.FS) vfs.FS
	// JoinOnly, if set, is the reason why a broker with seeds and an empty Dir must wait for its cluster, and bootstrap none.
	JoinOnly string
	// ErrAlone, if set, ends the start on an empty Dir if the only bootstrap server turns out to be this node.
	ErrAlone error
	// Machine lets a test replace the broker's other surroundings.
	Machine Machine

	fs        vfs.FS    // nil: the machine's
	machineFS *vfs.OSFS // beneath fs; nil if a test has set that
}

// Node is one running broker.
type Node struct {
	o      Options
	config *config.Resolver
	audit  *audit.Log
	levels *loggers.Levels
	parts  *assembly.Broker
	authn  *authn.Service
	logins loginProviders
	bucket objectStore
	dirs   *directories

	ignored ignoredSettings

	// Shortcuts into parts.
	store      *store.Store
	engine     *engine.Engine
	controller *quorum.Controller
	groups     *group.Service
	broker     *api.Broker

	cluster   *cluster // nil of a broker that is alone
	prepared  *preparedWatch
	progress  atomic.Pointer[progressWatch] // nil until the node is assembled
	rehearsal atomic.Pointer[rehearsal]     // the same
	serverMu  sync.Mutex                    // orders the creation of server with changes of its limits
	server    *server.Server
	files     logFiles
	stranded  strandedClients
	writes    writeWatch
	advertise *advertiser
	gateway   atomic.Pointer[delegate.Gateway] // nil until clients are served
	keys      *keyring
	listeners *clientListeners
	declared  declarations

	admin        *admin.Server
	registryURLs []url.URL
	openHTTP     uses.OpenListener
	connections  admin.Connections
	replication  admin.Replication
	phase        atomic.Pointer[phase] // nil while clients are served
	// offsetsLoaded is set once the partitions with the groups were loaded.
	offsetsLoaded atomic.Bool
	// caughtUp is set once the replicas here had what they missed.
	caughtUp atomic.Bool
	served   time.Time // since when clients are served
	// lacksRecords keeps a broker that has not caught up unready after catchUpWithin.
	lacksRecords atomic.Bool

	stop     sync.Once
	stopErr  error
	closing  atomic.Pointer[string] // what a stop waits for
	ended    chan struct{}          // closed when all is: after Stop, where that gave up
	serving  bool
	listened map[string]net.Addr
}

// startOnce starts the broker under its current directory id.
func startOnce(ctx context.Context, o Options) (*Node, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	o.Static = limitMemory(o.Static, o.Logger)
	var levels *loggers.Levels
	o.Logger, levels = loggers.Wrap(o.Logger)
	n := &Node{o: o, levels: levels, config: config.NewResolver(o.Static), ended: make(chan struct{})}
	n.keys = newKeyring(n.config, o.Logger)
	ctx, abort := context.WithCancel(ctx)
	n.dirs = newDirectories(o, n.config.Broker().WALDir, abort)
	n.o.OnFailed = n.dirs.failed
	n.enter(admin.Starting, "data directory", "being opened")
	if err := n.start(ctx); err != nil {
		return nil, n.dirs.explain(errors.Join(err, n.Stop(context.Background())))
	}
	return n, nil
}

func (n *Node) start(ctx context.Context) error {
	if err := n.dirs.admit(); err != nil {
		return err
	}
	if err := n.declared.load(&n.o); err != nil {
		return err
	}
	if err := n.openAudit(); err != nil {
		return err
	}
	if err := n.loadAuthentication(ctx); err != nil {
		return err
	}
	if err := n.openBucket(); err != nil {
		return err
	}
	n.listeners = newClientListeners(n)
	if err := n.startAdmin(); err != nil {
		return err
	}
	if err := n.listenRegistry(); err != nil {
		return err
	}
	fsys := n.o.fs
	if err := n.dirs.open(); err != nil {
		return err
	}
	if err := n.dirs.checkContent(); err != nil {
		return err
	}
	n.config.Pin(map[string]string{"log.dirs": n.o.Dir})
	joined, err := quorum.Member(fsys, n.o.Dir)
	if err != nil {
		return err
	}
	if err := n.resolveSoleSeed(ctx, fsys, joined); err != nil {
		return err
	}
	if joined || len(seedsOf(n.o.Static, n.config.Broker())) > 0 {
		n.enter(admin.Starting, "cluster", "discovering the cluster")
		if err := n.join(ctx, fsys, joined); err != nil {
			return err
		}
	}
	if err := n.assemble(ctx); err != nil {
		return err
	}
	n.dirs.recordUser()
	if err := n.bootstrapUsers(ctx); err != nil {
		return err
	}
	n.enter(admin.Starting, "listeners", "opening")
	if err := n.awaitLeaders(ctx); err != nil {
		return err
	}
	if err := n.serve(ctx); err != nil {
		return err
	}
	n.warnOfLockout()
	n.running()
	return nil
}

// assemble starts everything between the data directory and the request handlers.
func (n *Node) assemble(ctx context.Context) error {
	n.advertise = newAdvertiser(n.config.Broker(), n.keys, n.authn)
	o := assembly.Options{
		Config: n.config, FS: n.o.fs, Dir: n.o.Dir, Clock: n.o.Machine.clock(), Network: n.o.Machine.Network, Logger: n.o.Logger, Audit: n.audit,
		Endpoints: endpoints(n.config.Broker()), Advertise: n.advertise.address, TuneStore: n.tuneStore,
		OnFailed: n.o.OnFailed, OnSettings: n.applySettings, OnOpening: n.openingLogs, Bucket: n.bucket.store,
	}
	if n.cluster != nil {
		o.Cluster, o.Endpoints = n.clusterOptions(), n.endpoints()
		o.OnStranded = n.stranded.leadershipLost
		o.OnLeadership = func(p *engine.Partition, _ engine.Leadership) { n.replication.LeaderChanged(p) }
	}
	o.Connections = n.connectionCapacity
	n.parts = assembly.New(o)
	n.enter(admin.Recovery, "data directory", "recovering")
	if err := n.parts.Recover(); err != nil {
		return err
	}
	n.store = n.parts.Store
	if err := n.authn.KeepPACRealms(n.o.fs, n.o.Dir, n.o.Logger); err != nil {
		return err
	}
	n.enter(admin.Starting, "metadata", "loading")
	if err := n.parts.OpenMetadata(); err != nil {
		return err
	}
	n.controller = n.parts.Controller
	if n.cluster == nil {
		n.engine = n.parts.Engine
	} else if err := n.awaitRegistration(ctx); err != nil {
		return err
	}
	if err := n.authorizers().CheckStart(); err != nil {
		return err
	}
	if err := n.parts.Start(); err != nil {
		return err
	}
	n.broker, n.groups = n.parts.API, n.parts.API.Groups
	n.broker.Authn, n.broker.RegistryURLs = n.authn, n.registryURLs
	n.broker.Loggers = n.levels
	n.prepared = &preparedWatch{clock: n.o.Machine.clock(), log: n.o.Logger.With("component", "transactions"), ask: n.broker.Txns.Prepared}
	n.prepared.start()
	n.writes.n = n
	n.broker.Node = apiNode{n}
	n.startRehearsals()
	n.logins.start(n.authn)
	n.watchProgress()
	n.progress.Load().tasks.Loop(n.writes.sample)(0)
	return nil
}

func (n *Node) openAudit() (err error) {
	settings := n.o.Static.Authorization()
	n.audit, err = audit.Open(audit.Options{
		Clock: n.o.Machine.clock(), Logger: n.o.Logger.With("component", "audit"), File: settings.AuditFile, MaxBytes: settings.AuditMaxBytes,
	})
	return err
}

// tuneStore fits the store to this machine.
func (n *Node) tuneStore(o *store.Options) {
	n.dirs.avoidForeignWAL(o)
	cfg := n.config.Broker()
	o.BootID = cmp.Or(n.o.Machine.BootID, bootID())
	o.DiskReads = n.o.Machine.diskReads
	o.MaxOpenFiles, o.MaxLogs = openFiles(cfg.MaxOpenFiles, vfs.FileLimit())
	o.PageCache = pageCache(cfg.PageCache, chosenMemoryLimit(cfg.MemoryLimit, initialGoLimit()), os.DirFS("/"))
}

// bootID names this run of the machine; "" where the system does not tell.
func bootID() string {
	raw, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(raw))
}

// Broker gives the API side, for the admin surface.
func (n *Node) Broker() *api.Broker { return n.broker }

// Addrs gives the bound address of each listener that was open at start, by name.
func (n *Node) Addrs() map[string]net.Addr { return n.listened }

// ClusterID is the cluster's identity.
func (n *Node) ClusterID() string { return n.controller.ClusterID() }
