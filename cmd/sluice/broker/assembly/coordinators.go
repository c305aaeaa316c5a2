package assembly

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/acked"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/positions"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// shardedService is a coordinator. It has one shard for each partition of its internal topic, which runs on the
// leader of that partition.
type shardedService interface {
	Lead(partition int32)
	Resign(partition int32)
	Close()
}

// peerServer is implemented by a coordinator that serves requests from other brokers.
type peerServer interface {
	Calls() map[uint16]func(context.Context, []byte) ([]byte, error)
}

// coordinatorRow registers a coordinator.
type coordinatorRow struct {
	name  string
	topic string
	// open starts the coordinator and gives it to the request handlers. It may use the coordinators of earlier rows.
	open func(*Broker) shardedService
}

// coordinatorTable lists the coordinators in the order in which they start. They stop in reverse order.
var coordinatorTable = []coordinatorRow{
	{name: "consumer groups", topic: group.OffsetsTopic, open: openGroups},
	{name: "transactions", topic: coordinator.StateTopic, open: openTransactions},
	{name: "share groups", topic: meta.ShareGroupState, open: openShares},
}

func openGroups(b *Broker) shardedService {
	s := group.New(group.Options{
		Clock: b.o.Clock, Logger: b.o.Logger, Config: group.ConfigOf(b.o.Config.Broker()),
		Random: b.o.Random, Workers: b.o.workers(), Image: b.Controller.Image, Settings: b.o.Config,
		Topics:          func() group.Topics { return group.ImageTopics(b.Controller.Image()) },
		MaxMessageBytes: group.MaxMessageBytesOf(b.Controller.Image, b.o.Config),
		LeaderEpoch:     b.leaderEpoch,
		Resume:          func(all []group.Start, done func()) { host.Find[*acked.Retention](&b.parts).Resume(all, done) },
		Bounds:          b.logBounds,
		Permanent:       finished.IsProgress,
		Refresh:         b.Controller.Refresh,
		Jobs:            b.Store.Jobs(),
		OnRebalance:     b.API.Rebalancing,
		Open:            b.shardLogs(group.OffsetsTopic),
		EnsureTopic:     func() error { return b.EnsureInternalTopic(group.OffsetsTopic) },
	})
	b.API.Groups = s
	b.Controller.Subscribe(s.ImageChanged)
	s.Start()
	return s
}

func openTransactions(b *Broker) shardedService {
	o := txn.Options{
		Clock: b.o.Clock, Logger: b.o.Logger, Config: b.o.Config.Broker(), Engine: b.Engine, Controller: b.Controller,
		Groups: b.API.Groups, IDs: b.API.PIDs, Workers: b.o.workers(), Outage: b.Store.Outage(), TimedOut: b.API.TransactionTimedOut,
		EnsureTopic: func() error { return b.EnsureInternalTopic(coordinator.StateTopic) }, Jobs: b.Store.Jobs(),
	}
	if b.peers != nil {
		o.Peers = b.Peers
	}
	if b.o.Simulation != nil {
		o.Ask = b.o.Simulation.Ask
	}
	o.PurgeUsers = func() []string {
		users := strings.Split(b.o.Config.Layers().BrokerText("sluice.transactional.id.purge.users"), ";")
		for i := range users {
			users[i] = strings.TrimSpace(users[i])
		}
		return slices.DeleteFunc(users, func(user string) bool { return user == "" })
	}
	o.User = func(name string) *usage.User {
		return usage.NewUser(name, b.o.Config.Layers().BrokerNumber("sluice.user.max.bytes"), b.API.LimitReached)
	}
	b.API.Txns = txn.Open(o)
	return b.API.Txns
}

type runningCoordinator struct {
	coordinatorRow
	shardedService
}

// coordinators routes leadership changes to the coordinators that are running.
type coordinators struct {
	mu      sync.Mutex
	running []runningCoordinator
	started atomic.Bool
}

func (c *coordinators) starting() bool { return !c.started.Load() }

func (c *coordinators) open(b *Broker) {
	for _, row := range coordinatorTable {
		s := row.open(b)
		if server, ok := s.(peerServer); ok {
			for method, handle := range server.Calls() {
				b.Peers.HandleCall(method, func(ctx context.Context, _ kafkaproto.NodeID, body []byte) ([]byte, error) { return handle(ctx, body) })
			}
		}
		c.mu.Lock()
		c.running = append(c.running, runningCoordinator{row, s})
		c.mu.Unlock()
	}
	for _, p := range b.Engine.All() { // leadership gained before the coordinators started
		c.leadershipChanged(p, p.Leadership())
	}
	c.started.Store(true)
}

// take removes all coordinators, for the caller to close.
func (c *coordinators) take() []runningCoordinator {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.running
	c.running = nil
	return all
}

// of returns the running coordinator that stores its state in a topic, or nil.
func (c *coordinators) of(topic string) shardedService {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.running {
		if c.running[i].topic == topic {
			return c.running[i].shardedService
		}
	}
	return nil
}

func (c *coordinators) leadershipChanged(p *engine.Partition, lead engine.Leadership) {
	if shares, ok := c.of(meta.ShareGroupState).(*share.Service); ok && lead.Leading {
		shares.Leading(p)
	}
	switch s := c.of(p.TP().Topic); {
	case s == nil:
	case lead.Leading && lead.Ready:
		s.Lead(p.TP().Partition)
	case !lead.Leading:
		s.Resign(p.TP().Partition)
	}
}

// leaderEpoch returns the latest leader epoch of a partition that this broker knows, or NoEpoch.
func (b *Broker) leaderEpoch(id kafkaproto.PartitionID) kafkaproto.LeaderEpoch {
	if p := b.Engine.ByID(id); p != nil && p.Leadership().Leading {
		return p.LeaderEpoch()
	}
	if _, epoch, ok := b.Peers.Leader(id); ok {
		return epoch
	}
	return kafkaproto.NoEpoch
}

func (b *Broker) logBounds(partitions []kafkaproto.PartitionID, done func(group.Bounds)) {
	host.Find[*positions.Service](&b.parts).Bounds(partitions, done)
}

// shardLogs returns the function that opens the log of each shard of a coordinator.
func (b *Broker) shardLogs(topic string) func(int32) (coord.Log, error) {
	return coord.SkipUnreadable(b.o.Config.Broker().SkipUnreadable, topic, func(partition int32) (coord.Log, error) {
		p := b.Engine.Get(topic, partition)
		if p == nil {
			return nil, kerr.NotCoordinator
		}
		return coord.OnPartition(p)
	})
}

// EnsureInternalTopic creates the topic of a coordinator unless it exists. A simulation cannot wait for the controller,
// so there it returns a retriable error until the topic exists.
func (b *Broker) EnsureInternalTopic(topic string) error {
	if b.Controller.Image().Topic(topic) != nil {
		return nil
	}
	create := meta.CreateTopics{Internal: true, Topics: []meta.NewTopic{meta.InternalTopic(topic, b.o.Config.Broker())}}
	if b.o.Simulation != nil {
		b.Controller.Submit(create, func(meta.Result, error) {})
		return kerr.CoordinatorNotAvailable
	}
	res, err := quorum.Call[meta.CreateTopicsResult](b.Controller, create)
	if err != nil {
		return err
	}
	if err := res.Topics[0].Err; !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return nil
}
