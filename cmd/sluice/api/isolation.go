package api

import (
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// This file decides whether a broker knows the present state of a partition. One that does not refers its clients to the
// other brokers, in the files refer_*.go. It cannot tell its own isolation from their death, so it keeps serving all that
// it has. docs/contributing/isolation.md gives the reasons.

// followerPatience is how long a follower serves caught-up consumers while it is not current. An election takes less.
const followerPatience = 2 * time.Second

// peerLinks is the part of a cluster's Peers that reports on this broker's own links.
type peerLinks interface {
	Direct(kafkaproto.NodeID) bool
	Reconnecting(kafkaproto.NodeID) bool
}

// isolated reports whether this broker reaches no majority of the nodes.
func (b *Broker) isolated() bool {
	return b.Cluster != nil && b.Cluster.Isolated()
}

// missesActiveBroker reports whether a broker that may know better exists: one that is unheard, but not known to have stopped.
func (b *Broker) missesActiveBroker() bool {
	for _, n := range b.Controller.Image().Brokers() {
		if n.Active() && !b.hears(n.ID) {
			return true
		}
	}
	return false
}

// replicasOf returns the brokers of a partition's assignment, in order.
func (b *Broker) replicasOf(id kafkaproto.PartitionID) []kafkaproto.NodeID {
	t := b.Controller.Image().TopicByID(id.Topic)
	if t == nil || id.Partition < 0 || int(id.Partition) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[id.Partition].Nodes()
}

// unheard returns the replicas of a partition on brokers that this broker does not hear.
func (b *Broker) unheard(id kafkaproto.PartitionID) []kafkaproto.NodeID {
	return slices.DeleteFunc(slices.Clone(b.replicasOf(id)), b.hears)
}

// cutOffFrom reports whether a partition may have a leader of which this broker cannot learn.
func (b *Broker) cutOffFrom(id kafkaproto.PartitionID) bool {
	if !b.isolated() {
		return false
	}

	if _, known := b.knownLeader(id); known {
		return b.losesLeadership(id)
	}

	unheard := len(b.unheard(id))
	return unheard > 0 && 2*unheard >= len(b.replicasOf(id)) // One of two replicas can continue alone.
}

// losesLeadership reports whether this broker leads a partition, but is about to step down for lack of a majority.
func (b *Broker) losesLeadership(id kafkaproto.PartitionID) bool {
	p := b.Engine.ByID(id)
	if p == nil || !p.Leadership().Leading || p.SoleVoter() {
		return false
	}

	voters, _ := b.Engine.Voters(id)
	unheard := slices.DeleteFunc(slices.Clone(voters), b.hears)
	return 2*len(unheard) > len(voters)
}

// standing is how well a follower knows the end of its partition.
type standing int8

const (
	current  standing = iota // It receives the records of a live leader, and is in the ISR.
	doubtful                 // It has not been current for less than followerPatience.
	outdated
)

// followerStanding judges this broker's replica of a partition that it does not lead.
func (b *Broker) followerStanding(id kafkaproto.PartitionID) standing {
	lead, known := b.knownLeader(id)
	inSync := lead.InSync == nil || slices.Contains(lead.InSync, b.NodeID)
	switch {
	case known && inSync && b.receivesFrom(lead.Node):
		b.referrals.unfollowed.forget(id)
		return current
	case b.cutOffFrom(id):
		return outdated
	case b.referrals.unfollowed.young(b.Clock.Now(), id, lead.Term, b.atDistance(followerPatience)):
		return doubtful
	}
	return outdated
}

// receivesFrom reports whether this broker can take a leader's records. The ISR shows a failed link or a full disk only
// after replica.lag.time.max.ms.
func (b *Broker) receivesFrom(leader kafkaproto.NodeID) bool {
	links, ok := b.Peers.(peerLinks)
	return (!ok || links.Direct(leader)) && !b.Engine.Full()
}

// The first versions that get a presumed successor. librdkafka 2.6 uses the ones before, and never accepts a second leader
// for one epoch, so a wrong guess would stall it until another election.
const (
	presumeFromProduce = 11
	presumeFromFetch   = 17
)

// presumedSuccessor returns a hint for a partition that this broker led until it was cut off, or else nil. Any next leader
// has at least that epoch. A broker that is named wrongly rejects the client, which then asks for metadata.
func (b *Broker) presumedSuccessor(id kafkaproto.PartitionID) *leaderHint {
	last, _ := b.knownLeader(id)
	if last.Term == 0 || last.Node != b.NodeID || !b.cutOffFrom(id) {
		return nil
	}

	for _, node := range b.unheard(id) {
		if n := b.Controller.Image().Node(node); n != nil && !n.Fenced {
			return &leaderHint{node: node, epoch: last.Term + 1}
		}
	}
	return nil
}

// presumedLeaders returns the brokers that may lead a partition from which this broker is cut off, the most likely first:
// the last known leader, and then the replicas in the order in which they campaign.
func (b *Broker) presumedLeaders(id kafkaproto.PartitionID, listed []brokerAddress) []brokerAddress {
	last, _ := b.knownLeader(id)

	var all []brokerAddress
	for _, node := range b.unheard(id) {
		at := slices.IndexFunc(listed, func(a brokerAddress) bool { return a.id == int32(node) })
		switch {
		case at < 0:
		case node == last.Node && last.Term > 0:
			all = slices.Insert(all, 0, listed[at])
		default:
			all = append(all, listed[at])
		}
	}
	return all
}

// referrals is what a broker remembers in order to refer clients.
type referrals struct {
	unfollowed leaderless // since when each follower has not been current
	searches   coordinatorSearches
	takeovers  sync.Map // the partitions whose leadership this broker is requesting
}
