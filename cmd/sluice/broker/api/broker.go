package api

import (
	"context"
	"log/slog"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/throttle"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/mirror"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/backup"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/remoteadmin"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/forward"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/loggers"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn"
	"github.com/sluicelog/sluice/txn/pid"
)

// Broker is what the handlers work on: every part is given by the node that assembles it.
type Broker struct {
	Engine     *engine.Engine
	Controller *quorum.Controller
	Config     *config.Resolver
	Groups     *group.Service
	Shares     *share.Service
	PIDs       *pid.Allocator
	Txns       *txn.Transactions
	Mirrors    *mirror.Service
	Backups    *backup.Service // nil without object storage
	Remote     *remoteadmin.Service
	Views      *view.Set
	Schemas    *catalog.Catalog
	Peers      Peers // nil on a broker that is alone
	Clock      clock.Clock
	Log        *slog.Logger
	NodeID     kafkaproto.NodeID
	ClusterID  string
	// Advertise gives the address that a client on this connection reaches the broker at.
	Advertise func(c *server.Conn) (host string, port int32)

	Authorizer *authz.Authorizer       // nil if ACLs are not enforced
	Lease      *authz.Lease            // nil unless sluice.security.max.staleness.ms is set in a cluster
	Audit      *audit.Log              // may be nil
	Uses       *clienthistory.Recorder // nil without a client history

	// Authn verifies credentials. If it is nil, SASL listeners reject every login.
	Authn *authn.Service

	Quotas  *throttle.Meter // nil if quotas are not enforced
	Loggers *loggers.Levels // may be nil

	// Registry is the schema registry's API, and RegistryURLs are its listeners. An empty host means all interfaces.
	Registry     *registry.Registry
	RegistryURLs []url.URL

	Features  *host.Parts      // may be nil
	Cluster   *host.Peers      // sends requests to the features of any broker; may be nil
	Forwarder *forward.Service // nil on a single-node broker
	Node      Node             // nil in a simulation

	Scheduler task.Scheduler // nil except in a simulation
	Tasks     *task.Group    // the handlers that have left a connection's reader; Close closes it

	Stats  Stats
	Logins authn.Counts

	rows []Row // the table, which the handlers of its own rows cannot name

	controllerEndpoint controllerEndpoint

	topics       atomic.Pointer[topicTable]
	sessions     sessionCache
	leaderless   leaderless
	referrals    referrals
	catchUp      catchUp
	frameGrace   frameGrace
	lines        lines // producers that wait for a leader
	loads        loadWaits
	failures     failures
	rejections   rejections
	crossRack    rackBytes
	decisions    samples.Decisions
	rebalances   samples.Rebalances
	heavyWriters heavyWriters
	conns        sync.Map // of *ClientInfo
	draining     atomic.Bool
	verifying    atomic.Bool   // see recheck
	finds        *memory.Share // searches for records that run
	listings     listings

	failedMs, failedSkipped atomic.Int64 // of appendFailed
}

// Start makes the broker ready to serve; it is called once, before the first request.
func (b *Broker) Start() {
	b.rows = served(b.Config.Broker().Txn.TwoPhase)
	b.controllerEndpoint = newControllerEndpoint(b.Config.Static(), b.rows)
	b.finds = memory.NewSlots(findsAtOnce)
	b.listings = newListings()
	b.Audit.ListIn(&b.decisions)
}

// Opened is called for each new connection.
func (b *Broker) Opened(c *server.Conn) {
	info := &ClientInfo{}
	info.activity.referral.state.OpenedIsolated = b.isolated()
	info.history.open(c)
	c.SetUser(info)
	b.conns.Store(info, nil)
	b.openLogin(c, &info.login)
}

// Closed is called when a connection is gone: what waits for it is let go.
func (b *Broker) Closed(c *server.Conn) {
	info := c.User().(*ClientInfo)
	b.conns.Delete(info)
	info.login.stopDeadline()
	for _, op := range info.waiting() {
		op.abandon()
	}
	if b.Shares != nil {
		b.Shares.Disconnected(c.ID())
	}
}

// heartbeats are at most so far apart: heartbeat.interval.ms is 3 s by default.
const heartbeats = 3500 * time.Millisecond

// Coordinated looks at the clients that take this broker for the coordinator of their group or transactions, those that
// were heard of within a heartbeat before since, or later: how many have not come since, and when the last one came.
func (b *Broker) Coordinated(since time.Time) (silent int, last time.Time) {
	from := clock.Millis(since)
	for info := range b.conns.Range {
		switch at := info.(*ClientInfo).coordinated.Load(); {
		case at < from-heartbeats.Milliseconds():
		case at < from:
			silent++
		case at > clock.Millis(last):
			last = time.UnixMilli(at)
		}
	}
	return silent, last
}

// Drain answers every fetch that waits with what there is, and lets none wait from now on: the
// server can then be shut down without delay.
func (b *Broker) Drain() {
	b.draining.Store(true)
	b.loads.end()
	for info := range b.conns.Range {
		for _, op := range info.(*ClientInfo).waiting() {
			op.evaluate(true)
		}
	}
}

// Close waits for what the handlers started. The server is shut down before.
func (b *Broker) Close() {
	b.loads.end()
	b.Tasks.Close()
	b.sessions.mu.Lock()
	defer b.sessions.mu.Unlock()
	b.sessions.charges.Close()
}

// spawn runs f on a goroutine that Close waits for, after it not at all.
func (b *Broker) spawn(f func()) { b.Tasks.Go(func(context.Context) { f() }) }

// receive blocks a handler until a buffered channel has a value.
func (b *Broker) receive(c <-chan error) error {
	if b.Scheduler != nil {
		b.Scheduler.Wait(func() bool { return len(c) > 0 })
	}
	return <-c
}

// nowMs is the broker's time in milliseconds since 1970.
func (b *Broker) nowMs() int64 { return clock.Stamp(b.Clock) }
