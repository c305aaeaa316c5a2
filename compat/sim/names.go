package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// newsTime is how long a broker may name a former leader in a world without random faults. Within it, the broker hears of
// the election or finds itself isolated.
const newsTime = 1500 * time.Millisecond

// names checks each leader and epoch that a response names.
type names struct {
	w       *World
	claims  map[leaderKey][]kafkaproto.NodeID
	commits map[kafkaproto.PartitionID][]firstCommit // by rising epoch
	checked int
}

// firstCommit is when a committed record of an epoch was first seen.
type firstCommit struct {
	epoch kafkaproto.LeaderEpoch
	at    time.Time
}

func newNames(w *World) *names {
	return &names{w: w, claims: map[leaderKey][]kafkaproto.NodeID{}, commits: map[kafkaproto.PartitionID][]firstCommit{}}
}

func (n *names) committed(id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) {
	if all := n.commits[id]; len(all) == 0 || all[len(all)-1].epoch < epoch {
		n.commits[id] = append(all, firstCommit{epoch: epoch, at: n.w.clock.Now()})
	}
}

// led fails if a broker begins or continues to lead in an epoch for which a client was given another one.
func (n *names) led(node kafkaproto.NodeID, k leaderKey) {
	for _, other := range n.claims[k] {
		if other != node {
			n.w.fail("second-leader", "%d leads %s in epoch %d, for which a response has named %d", node, k.id, k.epoch, other)
		}
	}
}

// response checks what a broker has sent.
func (n *names) response(from *Broker, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				n.entry(from, n.storedAs(t.TopicID, t.Topic, p.Partition), p.ErrorCode, p.Leader, p.LeaderEpoch)
			}
		}
	case *kmsg.DescribeTopicPartitionsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				n.entry(from, n.storedAs(t.TopicID, t.Topic, p.Partition), p.ErrorCode, p.LeaderID, p.LeaderEpoch)
			}
		}
	case *kmsg.ProduceResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				n.hint(from, n.storedAs(t.TopicID, &t.Topic, p.Partition), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				n.hint(from, n.storedAs(t.TopicID, &t.Topic, p.Partition), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
			}
		}
	}
}

// storedAs returns the partition that holds the records of a topic or view. A response has its id, its name or both.
func (n *names) storedAs(id kafkaproto.TopicID, name *string, partition int32) kafkaproto.PartitionID {
	t := n.w.newest.TopicByID(id)
	if t == nil && name != nil {
		t = n.w.newest.Topic(*name)
	}
	if t != nil {
		id = n.w.newest.Source(t).ID
	}
	return kafkaproto.PartitionID{Topic: id, Partition: partition}
}

func (n *names) entry(from *Broker, id kafkaproto.PartitionID, code int16, leader, epoch int32) {
	k := leaderKey{id, kafkaproto.LeaderEpoch(epoch)}
	if code != 0 || leader < 0 || k.epoch == kafkaproto.NoEpoch {
		return
	}

	n.claim(from, k, kafkaproto.NodeID(leader))
	if floor := n.floor(from, id); k.epoch < floor && from.member.Quorum() {
		n.w.fail("old-epoch", "%s names %d for %s in epoch %d, which has a committed record of epoch %d", from, leader, id, epoch, floor)
	}
}

// hint checks a leader in an error response (KIP-951).
func (n *names) hint(from *Broker, id kafkaproto.PartitionID, leader, epoch int32) {
	k := leaderKey{id, kafkaproto.LeaderEpoch(epoch)}
	presumesSuccessor := !from.member.Quorum() && n.w.check.leaders[leaderKey{id, k.epoch - 1}] == from.node
	if leader >= 0 && !presumesSuccessor {
		n.claim(from, k, kafkaproto.NodeID(leader))
	}
}

func (n *names) claim(from *Broker, k leaderKey, named kafkaproto.NodeID) {
	n.checked++
	if !slices.Contains(n.claims[k], named) {
		n.claims[k] = append(n.claims[k], named)
	}

	leader, known := n.w.check.leaders[k]
	if !known || leader == named || !n.w.broker(leader).running(n.w.broker(leader).boot) {
		return
	}
	if p := n.w.broker(leader).engine.ByID(k.id); p != nil && p.Leadership().Leading && p.LeaderEpoch() == k.epoch {
		n.w.fail("second-leader", "%s names %d for %s in epoch %d, in which %d still leads", from, named, k.id, k.epoch, leader)
	}
}

// floor returns the highest epoch of a committed record of which a broker must know.
func (n *names) floor(b *Broker, id kafkaproto.PartitionID) kafkaproto.LeaderEpoch {
	floor := n.w.check.truth[id][b.shown[id]-1].epoch // of its own replica

	before := n.w.clock.Now().Add(-newsTime)
	if !n.w.hasOutage() || b.resumesAt.After(before) {
		return floor
	}
	for _, c := range n.commits[id] {
		if c.at.Before(before) {
			floor = max(floor, c.epoch)
		}
	}
	return floor
}
