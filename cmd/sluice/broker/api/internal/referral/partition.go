package referral

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/liveness"
)

// Partition is what a broker knows about a partition.
type Partition struct {
	Self     kafkaproto.NodeID
	Isolated bool // This broker reaches no majority of the nodes.
	Stopping bool // This broker has announced its shutdown.

	Last       liveness.Leader // the last known leader; its Term is 0 if there is none
	Led        bool            // Last leads, as far as this broker knows.
	LastHeard  bool            // This broker hears the broker of Last.
	Doubted    bool            // Last has been silent for a while, but is not down yet.
	LosesVotes bool            // This broker leads, but is about to step down for lack of a majority.

	Replicas []Replica // in the order of the assignment
}

// Replica is one broker of a partition's assignment.
type Replica struct {
	Node    kafkaproto.NodeID
	Heard   bool // directly or through another broker; a broker always hears itself
	Offline bool // as Metadata reports it
	Fenced  bool // or no longer registered
}

// Leader is a leader and its epoch, as a response names them.
type Leader struct {
	Node  kafkaproto.NodeID
	Epoch kafkaproto.LeaderEpoch
}

// NoNode stands for no leader.
const NoNode kafkaproto.NodeID = -1

func unheard(r Replica) bool { return !r.Heard }
func online(r Replica) bool  { return !r.Offline }

func (p Partition) count(is func(Replica) bool) (n int) {
	for _, r := range p.Replicas {
		if is(r) {
			n++
		}
	}
	return n
}

// half reports whether half of the replicas or more meet a condition. One of two replicas can continue alone.
func (p Partition) half(is func(Replica) bool) bool {
	n := p.count(is)
	return n > 0 && 2*n >= len(p.Replicas)
}

// MissesReplica reports whether a replica's broker is unheard.
func (p Partition) MissesReplica() bool { return p.count(unheard) > 0 }

// CutOff reports whether the partition may have a leader of which this broker cannot learn.
func (p Partition) CutOff() bool {
	switch {
	case !p.Isolated:
		return false
	case p.Led:
		return p.LosesVotes
	}
	return p.half(unheard)
}

// successors returns the replicas that meet a condition, in the order in which they campaign.
func (p Partition) successors(is func(Replica) bool) []kafkaproto.NodeID {
	var nodes []kafkaproto.NodeID
	for _, r := range p.Replicas {
		if is(r) {
			nodes = append(nodes, r.Node)
		}
	}

	// An isolated leader drops its followers from the ISR one after the other, and they never learn of that.
	if p.Isolated && p.Last.Node == p.Self {
		return nodes
	}
	return slices.Collect(liveness.CampaignOrder(nodes, p.Last.InSync))
}

// Presumed returns the listed brokers that may lead a partition from which this broker is cut off, the most likely first:
// the last known leader, and then its successors.
func (p Partition) Presumed(listed []kafkaproto.NodeID) []kafkaproto.NodeID {
	nodes := p.successors(func(r Replica) bool { return !r.Heard && slices.Contains(listed, r.Node) })
	if at := slices.Index(nodes, p.Last.Node); at > 0 && p.Last.Term > 0 {
		nodes = slices.Insert(slices.Delete(nodes, at, at+1), 0, p.Last.Node)
	}
	return nodes
}

// PresumedHere reports whether an unheard replica would name this broker as its successor.
func (p Partition) PresumedHere() bool {
	heard := p.successors(func(r Replica) bool { return r.Heard })
	return len(heard) > 0 && heard[0] == p.Self && p.MissesReplica() && !p.Isolated && !p.Stopping
}

// Likely returns the replica that will probably win an election, or NoNode. A minority elects nobody, and a broker that is
// cut off would attract clients to its outdated replica.
func (p Partition) Likely() kafkaproto.NodeID {
	if !p.half(online) {
		return NoNode
	}

	nodes := p.successors(online)
	next := slices.IndexFunc(nodes, func(n kafkaproto.NodeID) bool { return p.Last.Term == 0 || n != p.Last.Node })
	return nodes[max(0, next)]
}

// epochOver reports whether the last leader has certainly resigned or restarted. Silence or a refused connection proves
// nothing: the leader may be paused, or be behind one failed link, and then keeps its epoch.
func (p Partition) epochOver() bool { return p.LastHeard && !p.Last.Live }

// epochFor returns the epoch with which a presumed leader may be named. The last one lets a client that knows of a later
// election ignore the guess.
func (p Partition) epochFor(node kafkaproto.NodeID) kafkaproto.LeaderEpoch {
	if p.Last.Term > 0 && (node == p.Last.Node || p.epochOver()) {
		return p.Last.Term
	}
	return kafkaproto.NoEpoch
}

// lastResponds reports whether the last leader's replica would serve or redirect a client at once.
func (p Partition) lastResponds() bool {
	usable := func(r Replica) bool { return r.Node == p.Last.Node && !r.Offline && !r.Fenced }
	return p.Last.Term > 0 && p.LastHeard && !p.Doubted && slices.ContainsFunc(p.Replicas, usable)
}
