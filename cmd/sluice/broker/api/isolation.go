package api

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/kafkaproto"
)

// This file gathers the facts from which package referral decides what a client is told. The files refer_*.go carry its
// decisions out.

// followerPatience is how long a follower serves caught-up consumers while it is not current. An election takes less.
const followerPatience = 2 * time.Second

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

// partitionFacts returns what this broker knows about a partition.
func (b *Broker) partitionFacts(id kafkaproto.PartitionID) referral.Partition {
	p := b.findLeader(id)
	if t := b.Controller.Image().TopicByID(id.Topic); t != nil && id.Partition >= 0 && int(id.Partition) < len(t.Partitions) {
		p.replicas = t.Partitions[id.Partition].Replicas
	}
	return p.facts(&brokerStates{b: b}, b.isolated())
}

func (p *knownPartition) facts(brokers *brokerStates, isolated bool) referral.Partition {
	b := brokers.b
	leader := brokers.of(p.last.Node)
	facts := referral.Partition{
		Self:       b.NodeID,
		Isolated:   isolated,
		Stopping:   b.stopping(),
		Last:       p.last,
		Led:        p.led,
		LastHeard:  leader.heard,
		Doubted:    !p.led && p.last.Live && leader.doubted,
		LosesVotes: isolated && b.losesLeadership(p.id),
		Replicas:   make([]referral.Replica, 0, len(p.replicas)),
	}

	for i := range p.replicas {
		if r := &p.replicas[i]; isListed(r) {
			broker := brokers.of(r.Node)
			facts.Replicas = append(facts.Replicas, referral.Replica{
				Node:    r.Node,
				Heard:   broker.heard,
				Offline: brokers.offline(r.Node, p.here),
				Fenced:  broker.fenced,
			})
		}
	}
	return facts
}

// cutOffFrom reports whether a partition may have a leader of which this broker cannot learn.
func (b *Broker) cutOffFrom(id kafkaproto.PartitionID) bool {
	return b.isolated() && b.partitionFacts(id).CutOff()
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
	p := referral.Partition{Self: b.NodeID, Last: lead, Led: known} // Every idle fetch asks, so the replicas are left out.
	switch {
	case p.Follows() && b.receivesFrom(lead.Node):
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
	return (b.Peers == nil || b.Peers.Direct(leader)) && !b.Engine.Full()
}

// referralClient returns what the request's version implies about its sender.
func (r *Request) referralClient() referral.Client {
	return referral.ClientOf(kmsg.Key(r.Key), r.Version)
}

func idsOf(brokers []brokerAddress) []kafkaproto.NodeID {
	ids := make([]kafkaproto.NodeID, len(brokers))
	for i, a := range brokers {
		ids[i] = kafkaproto.NodeID(a.id)
	}
	return ids
}

// referrals is what a broker remembers in order to refer clients.
type referrals struct {
	unfollowed leaderless // since when each follower has not been current
	takeovers  sync.Map   // the partitions whose leadership this broker is requesting

	mu       sync.Mutex
	searches referral.Searches
}
