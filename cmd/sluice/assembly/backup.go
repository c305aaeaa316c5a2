package assembly

import (
	"context"
	"io"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/backup"
	"github.com/sluicelog/sluice/kafkaproto"
)

// startBackups needs the coordinators and the ownership of object storage.
func (b *Broker) startBackups() {
	if b.guard == nil || b.o.Simulation != nil {
		return
	}
	self := b.Controller.NodeID()
	o := backup.Options{
		Gate: b.Gate, Clock: b.o.Clock, Logger: b.o.Logger.With("component", "backup"), Config: b.o.Config, Controller: b.Controller,
		Store: b.Store, Engine: b.Engine, Groups: b.API.Groups, Shares: b.API.Shares, Authorizer: b.API.Authorizer,
		Bucket: b.guard, Ownership: b.Ownership().Status, FenceTime: b.Ownership().FenceTime, EnsureTopic: b.EnsureInternalTopic,
		Claim: func(ctx context.Context) error {
			_, err := b.Ownership().Claim(ctx)
			return err
		},
		Leader: func(id kafkaproto.PartitionID) (kafkaproto.NodeID, bool) {
			if b.peers == nil {
				return self, b.Engine.ByID(id) != nil
			}
			lead, ok := b.peers.member.Leader(id)
			return lead.Node, ok
		},
	}
	if b.peers != nil {
		o.Up, o.Stream = b.peers.member.Alive, b.peers.member.OpenPeerStream
	}
	b.API.Backups = backup.New(o)
	b.partitions.retry.mu.Lock()
	b.backups.Store(b.API.Backups)
	if img := b.partitions.img; img.Restore() != nil && !img.Restoring() { // the service may first see an older image
		b.stopSeeding()
	}
	b.partitions.retry.mu.Unlock()
	b.API.Backups.Start()
}

// stopSeeding hands the logs of a finished restore over to the engine.
func (b *Broker) stopSeeding() {
	if s := b.backups.Load(); s != nil {
		s.StopSeeding()
	}
}

func (b *Broker) stopBackups() {
	if s := b.backups.Load(); s != nil {
		b.closing.Store(new("backups"))
		s.Close()
	}
}

// BackupNote describes a running restore or failing backups, or returns "".
func (b *Broker) BackupNote() string {
	if s := b.backups.Load(); s != nil {
		return s.Note()
	}
	return ""
}

func (c *peers) serveBackups(ctx context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
	s := c.b.backups.Load()
	if s == nil || from < 0 {
		return nil, errNotRunning
	}
	return s.ServePeer(ctx, body)
}
