package assembly

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/heal"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/balancer"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/member"
)

// peers holds the parts that only a broker in a cluster has. Requests from other brokers arrive while the broker is
// still starting, so the parts that serve them are published atomically.
type peers struct {
	Cluster
	b        *Broker
	member   *member.Member
	clocks   *clockWatch
	balancer *balancer.Balancer // set by Start

	controller atomic.Pointer[quorum.Controller]
}

func (c *peers) self() kafkaproto.NodeID { return c.Membership.Identity.NodeID }

// open starts the member, the engine, and the controller on the replicated metadata log.
func (c *peers) open(eo engine.Options, qo quorum.Options) error {
	b := c.b
	if err := quorum.PrepareReplica(qo, c.Membership); err != nil {
		return err
	}
	if err := c.newMember(); err != nil {
		return err
	}
	eo.Self, eo.Transport, eo.Files = c.self(), c.Transport, c.Transport
	eo.OnPlaced, eo.OnUnusable = c.placed, func(*engine.Partition) { heal.ReplicaFailed(&b.parts) }
	eo.MayRemove = func(p *engine.Partition, n kafkaproto.NodeID, down bool) bool {
		return b.Tiering().MayRemove(p, n, down)
	}
	eo.OnShortage = func() { heal.DiskFull(&b.parts) }
	eo.OnEligible = (&eligibleQueue{c: c}).add
	eo.MayVoteWith = func(peer kafkaproto.NodeID) bool {
		ctl := c.controller.Load()
		return ctl != nil && ctl.MayVoteWith(peer)
	}
	b.Engine = engine.New(eo)
	c.member.Attach(b.Engine)
	c.Attach(c.member)

	spec := c.Membership.Spec(b.o.Config.Broker().Metadata)
	b.o.tuneLog(&spec.Config)
	if err := b.Engine.Open(spec); err != nil {
		return err
	}
	log := b.Engine.ByID(spec.ID)
	if err := log.Offline(); err != nil && !errors.Is(err, engine.ErrLostEntries) { // the controller handles that
		return fmt.Errorf("the local copy is unusable; see \"Corruption\" in \"sluice docs operate/recover\": %w", err)
	}
	c.member.Start()
	qc := quorum.Cluster{
		Partition: log, Transport: controllerPeers{c.Transport, c}, Membership: c.Membership, Peer: c.Peer, Incarnation: c.Incarnation,
		Presence: c.member.Presence,
	}
	if sim := b.o.Simulation; sim != nil {
		qc.Ask = func(to kafkaproto.NodeID, command []byte, done func([]byte, error)) {
			sim.Ask(to, quorum.MethodCommand, command, done)
		}
	}
	var err error
	b.Controller, err = quorum.OpenReplicated(qo, qc)
	c.controller.Store(b.Controller)
	return err
}

func (c *peers) newMember() error {
	o := &c.b.o
	seed := c.Incarnation
	if o.Random != nil {
		if err := binary.Read(o.Random, binary.BigEndian, &seed); err != nil {
			return fmt.Errorf("read a random seed: %w", err)
		}
	}
	mo := member.Options{
		Self: c.self(), Incarnation: c.Incarnation, Clock: o.Clock, Logger: o.Logger, Dir: o.Dir,
		Random: rand.New(rand.NewPCG(seed, uint64(c.self()))), Transport: c.Transport,
		Calls: c.calls(), Streams: c.streams(), Router: c.b.Peers, OnExit: o.OnFailed, OnChange: c.OnChange,
		OnClocks: c.clocks.compare,
	}
	if o.Simulation == nil {
		mo.FS = o.FS // enables the disk probe
	}
	c.member = member.New(mo)
	c.b.network.Member = c.member
	c.b.network.Ended = c.Ended
	return nil
}

func (c *peers) startBalancer() {
	b := c.b
	var disk func() (placement.Disk, error)
	var saturated func() bool
	if b.o.Simulation == nil { // A simulated disk has no capacity.
		disk = c.disk
		saturated = func() bool { return b.Store.WALStats().Load.Saturated }
	}
	c.balancer = balancer.Start(balancer.Options{
		Jobs: c.b.Store.Jobs(),
		Disk: disk, SetDisks: b.Controller.SetDisks, Saturated: saturated,
		Self: c.self(), Controller: b.Controller, Peers: controllerPeers{c.Transport, c}, Led: c.ledUsage,
		Config: b.o.Config, Clock: b.o.Clock, Logger: b.o.Logger, Manual: b.o.Simulation != nil,
	})
	b.Peers.HandleCall(balancer.MethodDisk, c.balancer.HandleDisk)
	b.Peers.HandleCall(balancer.MethodLoad, c.balancer.HandleCall)
}

// disk measures the space for records in the data directory.
func (c *peers) disk() (placement.Disk, error) {
	measured, err := c.b.Store.Disk()
	if err != nil {
		return placement.Disk{}, err
	}
	d := placement.DiskOf(measured.Total, measured.Free, c.b.o.Config.Broker().DiskReserve)
	d.Freeing = c.b.Store.DeletedBytes()
	return d, nil
}

// ledUsage yields the size and traffic of each partition that this broker leads.
func (c *peers) ledUsage(yield func(kafkaproto.PartitionID, balancer.Usage) bool) {
	for _, p := range c.b.Engine.All() {
		if !p.Leadership().Leading {
			continue
		}
		written, read := p.Traffic()
		if !yield(p.ID(), balancer.Usage{Bytes: p.Size(), Written: written, Read: read}) {
			return
		}
	}
}

// placed notifies the controller that a reassignment has finished.
func (c *peers) placed(p *engine.Partition, on []engine.Replica) {
	metadata, _ := quorum.MetadataPartition()
	if ctl := c.controller.Load(); ctl != nil && p.ID() != metadata {
		ctl.Placed(p, on)
	}
}

func (c *peers) calls() map[uint16]member.Call {
	calls := map[uint16]member.Call{}
	for _, method := range []uint16{quorum.MethodCommand, quorum.MethodFound, quorum.MethodJoin, quorum.MethodQuorum} {
		calls[method] = func(ctx context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
			if ctl := c.controller.Load(); ctl != nil {
				return ctl.HandleCall(ctx, from, method, body)
			}
			if c.Bootstrap != nil {
				return c.Bootstrap.HandleCall(ctx, from, method, body)
			}
			return nil, host.ErrNotRunning
		}
	}
	return calls
}

func (c *peers) streams() map[uint16]member.Stream {
	return map[uint16]member.Stream{
		quorum.MethodImage: func(ctx context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
			if ctl := c.controller.Load(); ctl != nil {
				return ctl.HandleStream(ctx, from, quorum.MethodImage, body)
			}
			return nil, host.ErrNotRunning
		},
	}
}

// close stops everything that talks to other brokers, except the engine.
func (c *peers) close() error {
	var err error
	if c.balancer != nil {
		c.balancer.Close()
	}
	if ctl := c.controller.Load(); ctl != nil {
		err = ctl.Close()
	}
	err = errors.Join(err, c.Transport.Close())
	if c.member != nil {
		c.member.Close()
	}
	return err
}
