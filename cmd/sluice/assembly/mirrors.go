package assembly

import (
	"context"
	"io"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/mirror"
	"github.com/sluicelog/sluice/kafkaproto"
)

// startMirrors needs the coordinators.
func (b *Broker) startMirrors() {
	o := mirror.Options{
		Clock: b.o.Clock, Logger: b.o.Logger.With("component", "mirror"), Config: b.o.Config, Engine: b.Engine,
		Controller: b.Controller, Groups: b.API.Groups, Shares: b.API.Shares, Authorizer: b.API.Authorizer, Audit: b.API.Audit,
		EnsureTopic: b.EnsureInternalTopic, ProducerIDs: b.API.PIDs, AuthorizeGroupChange: b.API.AuthorizeGroupChange,
	}
	if b.peers != nil {
		o.Up, o.Stream = b.peers.member.Alive, b.peers.member.OpenPeerStream
	}
	b.API.Mirrors = mirror.Start(o)
}

func (b *Broker) stopMirrors() {
	if b.API != nil && b.API.Mirrors != nil {
		b.closing.Store(new("mirrors"))
		b.API.Mirrors.Close()
	}
}

func (c *peers) serveMirrors(ctx context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
	b := c.handlers.Load()
	if b == nil || from < 0 {
		return nil, errNotRunning
	}
	return b.Mirrors.ServePeer(ctx, body)
}
