package assembly

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features"
	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) startFeatures(phase host.Phase) {
	b.parts.Start(host.Env{
		Clock: b.o.Clock, Logger: b.o.Logger, Random: b.o.Random, Config: b.o.Config, Scheduler: b.o.scheduler(),
		Gate: b.Gate, Store: b.Store, Engine: b.Engine, Controller: b.Controller, Peers: b.Peers,
		PIDs: b.API.PIDs, Groups: b.API.Groups, Shares: b.API.Shares, EnsureTopic: b.EnsureInternalTopic,
		Authorizer: b.API.Authorizer, Audit: b.o.Audit, AuthorizeGroupChange: b.API.AuthorizeGroupChange,
	}, phase, features.All...)
}

// Problems returns the problems that the features see on this broker.
func (b *Broker) Problems() []host.Problem { return b.parts.Problems() }

// ServePeer handles a request that Simulation.Ask has carried, without blocking. A broker that is closed does not reply.
func (b *Broker) ServePeer(from kafkaproto.NodeID, method uint16, body []byte, reply func([]byte, error)) {
	b.handlers.Go(func(ctx context.Context) { reply(b.Peers.ServeCall(ctx, from, method, body)) })
}
