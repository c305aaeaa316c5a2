package assembly

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/acked"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/changelog"
	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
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
		PIDs: b.API.PIDs, Groups: b.API.Groups, Shares: b.API.Shares, EnsureTopic: b.EnsureInternalTopic,
		Authorizer: b.API.Authorizer, Audit: b.o.Audit, AuthorizeGroupChange: b.API.AuthorizeGroupChange, FS: b.o.FS, Dir: b.o.Dir,
		Jobs: b.Store.Jobs(), Connections: b.o.Connections, Ledgers: ledgers, CountMirrored: b.API.CountMirrored,
	}, phase, features.All...)
}

// Problems returns the problems that the features and the balancer see on this broker.
func (b *Broker) Problems() []host.Problem { return append(b.parts.Problems(), b.repairProblems()...) }

// ServePeer handles a request that Simulation.Ask has carried, without blocking. A broker that is closed does not reply.
func (b *Broker) ServePeer(from kafkaproto.NodeID, method uint16, body []byte, reply func([]byte, error)) {
	b.handlers.Go(func(ctx context.Context) { reply(b.Peers.ServeCall(ctx, from, method, body)) })
}

// MethodGroupOffsets is the peer method that Broker.ServeGroupOffsets handles.
const MethodGroupOffsets = acked.MethodID

// ServeGroupOffsets is ServePeer for MethodGroupOffsets.
func (b *Broker) ServeGroupOffsets(body []byte, reply func([]byte, error)) {
	b.ServePeer(b.Peers.Self(), MethodGroupOffsets, body, reply)
}

// RetentionNote names the groups that block acked retention on the partitions led here, or returns "".
func (b *Broker) RetentionNote() string { return host.Find[*acked.Retention](&b.parts).Note() }

// UnfinishedDeleted returns, for each topic with acked retention, the offsets that a limit removed from the
// partitions led here before all listed groups had finished them.
func (b *Broker) UnfinishedDeleted() map[string]int64 {
	return host.Find[*acked.Retention](&b.parts).Lost()
}

// RegistryNote describes the problems of the schema registry, or returns "".
func (b *Broker) RegistryNote() string { return host.Find[*changelog.Service](&b.parts).Note() }

// AwaitedSchemas names the schemas that filters, lookups and indexes are waiting for, or returns "".
func (b *Broker) AwaitedSchemas() string { return b.fields.Note() }
