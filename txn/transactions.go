package txn

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/enlist"
	"github.com/sluicelog/sluice/txn/marker"
	"github.com/sluicelog/sluice/txn/pid"
	"github.com/sluicelog/sluice/txn/relay"
)

// Options is what Transactions are made of.
type Options struct {
	Clock      clock.Clock
	Logger     *slog.Logger
	Config     *config.Broker
	Engine     *engine.Engine
	Controller *quorum.Controller
	Groups     *group.Service
	IDs        *pid.Allocator
	// EnsureTopic makes coordinator.StateTopic and returns when its partitions are open; see coord.HomeOptions.
	EnsureTopic func() error
	Peers       marker.Peers // the other brokers; nil: there are none
	Workers     int          // of the coordinator
	// Outage: what was written and not synced before this start may be gone (store.Outage).
	Outage bool
	// PurgeUsers, User and TimedOut are those of coordinator.Config.
	PurgeUsers func() []string
	User       func(name string) *usage.User
	TimedOut   func(id string, timeoutMs int32)
	// Ask, if set, replaces the blocking call to another broker. It calls done once, after it has returned.
	Ask func(to kafkaproto.NodeID, method uint16, body []byte, done func([]byte, error))
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Transactions are the parts of a broker that only transactions need.
type Transactions struct {
	*coordinator.Service
	Markers  *marker.Writer
	Enlister *enlist.Enlister
	Relay    *relay.Relay
	o        Options
}

// Open joins the parts. The partitions are open, and nobody writes yet. On a broker that is alone it looks after all transactions from then on; on one of
// several after those of the partitions that it is told to lead.
func Open(o Options) *Transactions {
	t := &Transactions{o: o}
	t.Markers = marker.New(marker.Options{
		Engine: o.Engine, Clock: o.Clock, Logger: o.Logger, EndOffsets: o.Groups.EndTxn, Peers: o.Peers, Ask: o.Ask,
		Topic:    func(name string) *meta.Topic { return o.Controller.Image().Topic(name) },
		Mirrored: func(name string) bool { return o.Controller.Image().Mirrored(name) != nil },
		Refresh:  o.Controller.Refresh,
	})
	t.Service = coordinator.New(coordinator.Options{
		Clock: o.Clock, Logger: o.Logger, Jobs: o.Jobs, Config: coordinator.Config{
			IDExpiry: o.Config.Txn.IDExpiry.Milliseconds(), TwoPhase: o.Config.Txn.TwoPhase, PurgeUsers: o.PurgeUsers, User: o.User, TimedOut: o.TimedOut,
			Relaxed: func(tp kafkaproto.TopicPartition) bool {
				p := o.Engine.Get(tp.Topic, tp.Partition)
				return p != nil && p.Relaxed()
			},
		},
		Partitions: func() int32 {
			if s := t.home(); s != nil {
				return int32(len(s.Partitions))
			}
			return 0
		},
		Leading: func(partition int32) bool {
			p := o.Engine.Get(coordinator.StateTopic, partition)
			return p != nil && p.Offline() == nil && p.Leadership().Leading
		},
		Open:        coord.SkipUnreadable(o.Config.SkipUnreadable, coordinator.StateTopic, t.shard),
		EnsureTopic: o.EnsureTopic, DrawID: o.IDs.Draw, Mark: t.mark, Workers: o.Workers,
	})
	find := enlist.Options{Coordinator: t.Service, Find: t.findWriters, Ask: o.Ask}
	to := relay.Options{Coordinator: t.Service, Find: t.find, Coordinators: t.coordinators}
	if o.Peers != nil {
		find.Call, to.Call = o.Peers.Call, o.Peers.Call
		to.Clock = o.Clock
	}
	t.Enlister, t.Relay = enlist.New(find), relay.New(to)
	if o.Peers == nil {
		t.reconcile()
	}
	o.Controller.Subscribe(t.follow)
	return t
}

// follow looks after the partitions of StateTopic that this broker leads, and no longer after those of one that
// was deleted: each leadership is told (node), its end by a deletion is not.
func (t *Transactions) follow(old, img *meta.Image) {
	was, home := old.Topic(coordinator.StateTopic), img.Topic(coordinator.StateTopic)
	if was == home {
		return
	}
	if was != nil && (home == nil || home.ID != was.ID) {
		for i := range was.Partitions {
			t.Resign(int32(i))
		}
	}
	if home == nil {
		return
	}
	if t.o.Peers == nil { // Controller.Image shows it later
		t.Start(int32(len(home.Partitions)))
		return
	}
	for i := range home.Partitions { // one made anew at once may be led already
		p := t.o.Engine.ByID(kafkaproto.PartitionID{Topic: home.ID, Partition: int32(i)})
		if p != nil && p.Leadership().Leading && p.Leadership().Ready {
			t.Lead(int32(i))
		}
	}
}

// Close ends the parts. Groups and engine are closed behind it.
func (t *Transactions) Close() {
	t.Service.Close()
	t.Enlister.Close()
	t.Markers.Close()
}

func (t *Transactions) home() *meta.Topic {
	return t.o.Controller.Image().Topic(coordinator.StateTopic)
}

// shard is the log of one partition of the coordinator's topic.
func (t *Transactions) shard(partition int32) (coord.Log, error) {
	if p := t.o.Engine.Get(coordinator.StateTopic, partition); p != nil {
		return coord.OnPartition(p)
	}
	return nil, kerr.NotCoordinator
}

func (t *Transactions) mark(shard int32, w coordinator.Work, done func([]kafkaproto.TopicPartition)) {
	p := t.o.Engine.Get(coordinator.StateTopic, shard)
	if p == nil {
		done(nil)
		return
	}
	t.Markers.Mark(marker.Shard{ID: p.ID(), Epoch: p.Leadership().Epoch}, w, done)
}

// find gives the broker that coordinates a transactional id.
func (t *Transactions) find(id string) (n kafkaproto.NodeID, here bool, err error) {
	home := t.home()
	if home == nil || len(home.Partitions) == 0 {
		return -1, false, kerr.InvalidProducerIDMapping // there are no transactions at all
	}
	at := kafkaproto.PartitionID{Topic: home.ID, Partition: coord.PartitionOf(id, int32(len(home.Partitions)))}
	if p := t.o.Engine.ByID(at); p != nil && p.Leadership().Leading {
		return -1, true, nil
	}
	if t.o.Peers != nil {
		if n, _, ok := t.o.Peers.Leader(at); ok {
			return n, false, nil
		}
	}
	return -1, false, kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the coordinator of %q is being elected", id)
}

// findWriters is find for a producer that writes. It was given an id by a coordinator: one of several brokers that
// does not know the coordinators' topic will hear of it in a moment.
func (t *Transactions) findWriters(id string) (kafkaproto.NodeID, bool, error) {
	if t.o.Peers != nil && t.home() == nil {
		return -1, false, kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "this broker has no metadata for %s yet", coordinator.StateTopic)
	}
	return t.find(id)
}

// coordinators are the other brokers that coordinate transactional ids.
func (t *Transactions) coordinators() (all []kafkaproto.NodeID, err error) {
	home := t.home()
	if home == nil || t.o.Peers == nil {
		return nil, nil
	}
	for i := range home.Partitions {
		at := kafkaproto.PartitionID{Topic: home.ID, Partition: int32(i)}
		if p := t.o.Engine.ByID(at); p != nil && p.Leadership().Leading {
			continue
		}
		if n, _, ok := t.o.Peers.Leader(at); !ok {
			err = kafkaproto.Faultf(kerr.CoordinatorNotAvailable, "the coordinator of %s-%d is being elected", home.Name, i)
		} else if !slices.Contains(all, n) {
			all = append(all, n)
		}
	}
	return all, err
}

// Serve handles marker.Method or enlist.Method without blocking.
func (t *Transactions) Serve(method uint16, body []byte, reply func([]byte, error)) {
	switch method {
	case marker.Method:
		t.Markers.Serve(body, reply)
	case enlist.Method:
		t.Enlister.Serve(body, reply)
	default:
		reply(nil, fmt.Errorf("method %#x has no non-blocking handler", method))
	}
}

// Calls are what other brokers ask, by method of the transport.
func (t *Transactions) Calls() map[uint16]func(ctx context.Context, body []byte) ([]byte, error) {
	return map[uint16]func(context.Context, []byte) ([]byte, error){
		marker.Method: t.Markers.Handle, enlist.Method: t.Enlister.Handle, relay.Method: t.Relay.Handle,
	}
}
