package assembly

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) startFeatures(phase host.Phase) {
	if phase == host.BeforePartitions && b.o.Cluster != nil { // A mirror can create a block before any client.
		b.API.Authorizer.SetPeers(b.o.Cluster.PeerPrincipals)
	}
	var ledgers []*usage.Ledger
	if phase == host.AfterCoordinators {
		ledgers = []*usage.Ledger{b.API.Groups.Ledger(), b.API.Txns.Ledger()}
	}
	b.parts.Start(host.Env{
		Clock: b.o.Clock, Logger: b.o.Logger, Random: b.o.Random, Config: b.o.Config, Network: b.o.Network, Scheduler: b.o.scheduler(),
		Gate: b.Gate, Store: b.Store, Engine: b.Engine, Controller: b.Controller, Peers: b.Peers, Unopened: b.partitions.retry.status,
		Groups: b.API.Groups, Shares: b.API.Shares, EnsureTopic: b.EnsureInternalTopic,
		Authorizer: b.API.Authorizer, Audit: b.o.Audit, AuthorizeGroupChange: b.API.AuthorizeGroupChange, FS: b.o.FS, Dir: b.o.Dir,
		Jobs: b.Store.Jobs(), Connections: b.o.Connections, Ledgers: ledgers, CountMirrored: b.API.CountMirrored, Uses: b.API.Uses,
	}, phase, features.All...)
}

// Problems returns the problems that the features and the balancer see on this broker.
func (b *Broker) Problems() []health.Problem {
	return append(b.parts.Problems(), b.repairProblems()...)
}

// ServePeer handles a request that Simulation.Ask has carried, without blocking. A broker that is closed does not reply.
func (b *Broker) ServePeer(from kafkaproto.NodeID, method uint16, body []byte, reply func([]byte, error)) {
	b.handlers.Go(func(ctx context.Context) { reply(b.Peers.ServeCall(ctx, from, method, body)) })
}
