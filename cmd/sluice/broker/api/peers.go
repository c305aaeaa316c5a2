package api

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/controller/balancer"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// Peers is what the handlers ask about the other brokers. A broker that is alone has none.
type Peers interface {
	// Leader is who leads a partition that this broker does not lead; false when nobody is known to.
	Leader(id kafkaproto.PartitionID) (liveness.Leader, bool)
	// Up tells whether a broker lives.
	Up(n kafkaproto.NodeID) bool
	// Elect has the leader of partitions hand them to other brokers, and waits for that. The errors are in
	// the order of the elections.
	Elect(leader kafkaproto.NodeID, all []engine.Election) []error

	// Leaders fills in the leaders of whole topics. Unlike Leader, it does not omit a doubted leader.
	Leaders(iter.Seq2[kafkaproto.TopicID, []liveness.Leader])
	// Leads reports whether another broker is alive and leads a partition.
	Leads(kafkaproto.NodeID) bool
	// Alive reports whether this broker receives a node's heartbeats.
	Alive(kafkaproto.NodeID) bool
	// Direct reports whether this broker's own link to a node works.
	Direct(kafkaproto.NodeID) bool
	// Doubted reports whether a node is about to be declared down.
	Doubted(kafkaproto.NodeID) bool
	// Reconnecting reports whether the connection to a node has just broken.
	Reconnecting(kafkaproto.NodeID) bool

	// WhenOpen calls done once this broker has tried to open all its replicas of the topics. A single node needs no such
	// call, because its controller replies after that.
	WhenOpen(topics []string, done func())
	// FirstQueued returns the first partition of a topic that this broker has not tried to open yet.
	FirstQueued(*meta.Topic) int
	// OpenStream sends a request with a long response, such as MethodFind, to another broker.
	OpenStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error)
	// Traffic returns the rates that the active controller balances by.
	Traffic(context.Context) (balancer.Traffic, error)
}

// up tells whether a broker lives.
func (b *Broker) up(n kafkaproto.NodeID) bool {
	return n == b.NodeID || b.Peers != nil && b.Peers.Up(n)
}

// knownLeader is who leads a partition, as far as this broker knows: by what the brokers have told each other, or by
// what its own replica has heard of a later election, which is some ten milliseconds before. False: nobody is known
// to, and the last leader is given.
//
// A leader that is not ready is named as well: it takes writes, and shows what it has. What it cannot tell yet it does
// not answer (Topic.partition).
func (b *Broker) knownLeader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	p := b.findLeader(id)
	return p.last, p.led
}

// currentLeader is what an answer tells a client whose idea of the leader is old (KIP-951); nil when
// err is not about that, or there is nobody to name.
func (b *Broker) currentLeader(c referral.Client, t *Topic, partition int32, err error) *leaderHint {
	notLeader := errors.Is(err, kerr.NotLeaderForPartition)
	if t == nil || (!notLeader && !errors.Is(err, kerr.FencedLeaderEpoch)) {
		return nil
	}

	lead, ok := referral.Hint(c, b.partitionFacts(t.PartitionID(partition)), notLeader && b.Peers != nil)
	if !ok {
		return nil
	}
	return &leaderHint{node: lead.Node, epoch: lead.Epoch}
}

// leaderHint is the leader in an error's answer.
type leaderHint struct {
	node  kafkaproto.NodeID
	epoch kafkaproto.LeaderEpoch
}

// brokerAddress is one broker as a client on a given connection reaches it.
type brokerAddress struct {
	id   int32
	host string
	port int32
	rack *string
	// fenced is true if the broker is down, or the controller does not reach it.
	fenced bool
	// listed is true if clients are sent to the broker. A fenced broker is listed while it leads a partition, because
	// leadership does not depend on the controller.
	listed bool
}

// nodes lists the brokers that live, for Metadata and DescribeCluster: every leader id is among them.
func (b *Broker) nodes(c *server.Conn) []brokerAddress {
	return slices.DeleteFunc(b.registered(c), func(a brokerAddress) bool { return !a.listed })
}

// controller is the broker that is shown as the controller: the active one, if clients reach it. Any
// broker takes what is meant for it. It is -1 if this broker has lost the controller.
func (b *Broker) controller(nodes []brokerAddress) int32 {
	lead := b.Controller.Leadership().Leader
	switch {
	case slices.ContainsFunc(nodes, func(a brokerAddress) bool { return a.id == int32(lead) && a.listed }):
		return int32(lead)
	case lead < 0 || !b.up(lead):
		return -1
	}
	return int32(b.NodeID)
}

// registered lists all brokers of the cluster, in the order of their ids. A client is shown the addresses
// of the listener that it came by.
func (b *Broker) registered(c *server.Conn) []brokerAddress {
	host, port := b.ownAddress(c)
	self := brokerAddress{id: int32(b.NodeID), host: host, port: port, listed: true}
	if rack := b.Config.Broker().Rack; rack != "" {
		self.rack = &rack
	}
	all := []brokerAddress{self}
	if b.Peers == nil {
		return all
	}
	for _, n := range b.Controller.Image().Brokers() {
		if n.ID == b.NodeID {
			continue
		}
		at, ok := endpointFor(c, n.ID, n.Endpoints)
		if !ok {
			continue // it cannot be reached from there
		}
		a := brokerAddress{id: int32(n.ID), host: at.Host, port: at.Port, fenced: n.Fenced || !b.Peers.Up(n.ID)}
		a.listed = !a.fenced || b.Peers.Leads(n.ID)
		if n.Rack != "" {
			a.rack = &n.Rack
		}
		all = append(all, a)
	}
	slices.SortFunc(all, func(a, b brokerAddress) int { return int(a.id - b.id) })
	return all
}

// inRack gives the brokers of a rack that a client on this connection can reach.
func (b *Broker) inRack(c *server.Conn, rack string) []kafkaproto.NodeID {
	var all []kafkaproto.NodeID
	for _, n := range b.nodes(c) {
		if n.rack != nil && *n.rack == rack {
			all = append(all, kafkaproto.NodeID(n.id))
		}
	}
	return all
}

// nodeEndpoints are the addresses of the leaders that an answer to Produce names (KIP-951).
func (b *Broker) nodeEndpoints(c *server.Conn, named []int32) []kmsg.ProduceResponseBroker {
	var all []kmsg.ProduceResponseBroker
	for _, n := range b.nodes(c) {
		if slices.Contains(named, n.id) {
			e := kmsg.NewProduceResponseBroker()
			e.NodeID, e.Host, e.Port, e.Rack = n.id, n.host, n.port, n.rack
			all = append(all, e)
		}
	}
	return all
}
