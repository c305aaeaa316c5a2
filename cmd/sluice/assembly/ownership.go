package assembly

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/remoteadmin"
	"github.com/sluicelog/sluice/kafkaproto"
)

// startOwnership needs current metadata.
func (b *Broker) startOwnership() {
	if b.guard == nil {
		return
	}
	o := ownership.Options{
		Gate: b.Gate, Settings: b.o.Config.Broker().Remote, Clock: b.o.Clock, Logger: b.o.Logger.With("component", "ownership"), Random: b.o.Random,
		Image: b.Controller.Image, Submit: b.Controller.Submit, BackedUp: b.backedUp,
		Active: func() bool { return b.Controller.Leadership().Ready },
	}
	if b.o.Simulation != nil {
		o.Tasks = b.o.Simulation.Tasks
	}
	b.ownership.Store(ownership.Start(b.guard, o))
}

func (b *Broker) backedUp(version int64) bool {
	img := b.Controller.Image()
	return !img.Restoring() && img.LastBackup().Version > version
}

func (b *Broker) stopOwnership() {
	if s := b.ownership.Load(); s != nil {
		b.closing.Store(new("the ownership of object storage"))
		s.Close()
	}
}

// Ownership returns nil without object storage, and before Start.
func (b *Broker) Ownership() *ownership.Service { return b.ownership.Load() }

func (b *Broker) newRemoteAdmin() *remoteadmin.Service {
	o := remoteadmin.Options{
		Node: b.Controller.NodeID(), Clock: b.o.Clock, Config: b.o.Config, Image: b.Controller.Image, Engine: b.Engine,
		Ownership: b.Ownership(), Uploader: b.Tiering(), Reader: b.RemoteReader(),
		ActiveController: func() kafkaproto.NodeID { return b.Controller.Leadership().Leader },
	}
	if b.peers != nil {
		o.Peers = b.peers.member
	}
	return remoteadmin.New(o)
}

func (c *peers) serveRemoteAdmin(_ context.Context, from kafkaproto.NodeID, _ []byte) ([]byte, error) {
	b := c.handlers.Load()
	if b == nil || from < 0 {
		return nil, errNotRunning
	}
	return b.Remote.ServePeer()
}
