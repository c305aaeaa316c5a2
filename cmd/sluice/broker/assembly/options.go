package assembly

import (
	"io"
	"log/slog"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/member"
	"github.com/sluicelog/sluice/replica/transport"
)

// Options are the surroundings of a broker. Config, FS, Dir, Clock and Logger are required.
type Options struct {
	Config *config.Resolver
	FS     vfs.FS
	Dir    string // the data directory
	Clock  clock.Clock
	Logger *slog.Logger
	// Audit receives the audit events. It may be nil.
	Audit *audit.Log
	// Random is the source of ids and jitter; nil means crypto/rand. It must be safe for concurrent use, except in a
	// simulation.
	Random io.Reader
	// Bucket is the object store, or nil if sluice.remote.url is not set.
	Bucket bucket.Store
	// Network replaces the kernel's TCP for the connections of mirrors. It may be nil.
	Network network.Network
	// Cluster is nil on a single-node broker.
	Cluster *Cluster
	// Simulation is nil unless the caller steps the broker. It requires Cluster.
	Simulation *Simulation

	// Endpoints are the client addresses that the broker registers in the metadata.
	Endpoints []meta.Endpoint
	// Advertise returns the address at which the client on a connection reaches this broker.
	Advertise func(*server.Conn) (host string, port int32)
	// Connections reports the limits of the client listeners. It may be nil.
	Connections func(capacity.Sink)
	// TuneStore sets the store options that depend on the machine, such as the boot id and the file limits.
	TuneStore func(*store.Options)

	// OnFailed is called when the data directory accepts no more writes or the metadata cannot be applied. The
	// process must exit.
	OnFailed func(error)
	// OnLeadership is called after each leadership change of a local replica. It must not block.
	OnLeadership func(*engine.Partition, engine.Leadership)
	// OnStranded is called when leadership has moved away while requests may be waiting for a hung disk. It must not block.
	OnStranded func()
	// OnSettings is called during Start and after each change of the dynamic broker settings.
	OnSettings func()
	// OnOpening is called with the number of replicas that are about to be opened, and with 0 afterwards.
	OnOpening func(replicas int)
}

// Transport connects a broker to its peers.
type Transport interface {
	transport.Transport
	quorum.Caller
}

// Cluster describes the cluster that a broker has joined.
type Cluster struct {
	Membership quorum.Membership
	// Transport is closed by Broker.Close.
	Transport Transport
	// Peer is the address at which other brokers reach this one.
	Peer string
	// Incarnation distinguishes this run of the process from all others.
	Incarnation uint64
	// Attach receives the handler for incoming traffic, before the broker first uses Transport.
	Attach func(*member.Member)
	// Bootstrap serves requests for the controller until the controller is open. It may be nil.
	Bootstrap *quorum.Founding
	// OnChange is called when a broker goes up or down, or a known leader changes. It may be nil.
	OnChange func()
	// Ended reports whether a peer's process is known to have ended. It may be nil.
	Ended func(kafkaproto.NodeID) bool
	// PeerPrincipals returns the principals by which the running nodes admit each other. It may be nil.
	PeerPrincipals func() []string
}

// Simulation makes a broker run on the caller's goroutine. The caller steps the store, the engine and the controller.
// The disk probe does not run.
type Simulation struct {
	// Ask replaces Transport.Call for methods whose handler may wait. It calls done once. Broker.ServePeer serves the
	// methods of features.
	Ask func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
	// TuneLog overrides log settings with values that users cannot set, such as very small segments.
	TuneLog func(*store.Config)
	// Scheduler runs the request handlers. If it is nil, they use goroutines.
	Scheduler task.Scheduler
	// Tasks runs the background work of features. Each task may call Tasks.Wait.
	Tasks task.Scheduler
}

func (o *Options) tuneLog(c *store.Config) {
	if o.Simulation != nil && o.Simulation.TuneLog != nil {
		o.Simulation.TuneLog(c)
	}
}

// scheduler runs background work. It is nil outside a simulation.
func (o *Options) scheduler() task.Scheduler {
	if o.Simulation == nil {
		return nil
	}
	return o.Simulation.Tasks
}

// workers is the number of goroutines of each coordinator.
func (o *Options) workers() int {
	if o.Simulation != nil {
		return 0
	}
	return 2
}
