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

// stepDownTime replaces newsTime for the former leader of two replicas. If only the link between them fails, it neither hears of
// the election nor is isolated. Raft makes it step down within two election timeouts of finding its peer dead.
const stepDownTime = 2500 * time.Millisecond

// guessTime is nearly the pause before an isolated broker's guess of a coordinator.
const guessTime = 900 * time.Millisecond

// names checks each leader and epoch that a response names.
type names struct {
	w       *World
	claims  map[leaderKey][]kafkaproto.NodeID
	commits map[kafkaproto.PartitionID][]firstCommit // by rising epoch
	checked map[kmsg.Key]int                         // the named leaders, by request
	key     kmsg.Key                                 // of the response that is being checked
}

// firstCommit is when a committed record of an epoch was first seen.
type firstCommit struct {
	epoch kafkaproto.LeaderEpoch
	at    time.Time
}

func newNames(w *World) *names {
	return &names{
		w: w, claims: map[leaderKey][]kafkaproto.NodeID{}, commits: map[kafkaproto.PartitionID][]firstCommit{},
		checked: map[kmsg.Key]int{},
	}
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

// response checks what a broker has sent, some time after the request.
func (n *names) response(from *Broker, req kmsg.Request, resp kmsg.Response, after time.Duration) {
	n.key = kmsg.Key(resp.Key())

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
	case *kmsg.ShareFetchResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				n.shareHint(from, n.storedAs(t.TopicID, nil, p.Partition), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				n.shareHint(from, n.storedAs(t.TopicID, nil, p.Partition), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.FindCoordinatorResponse:
		n.coordinators(from, req.(*kmsg.FindCoordinatorRequest), resp, after)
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
	within := newsTime
	if kafkaproto.NodeID(leader) == from.node && n.hasTwoReplicas(id) {
		within = stepDownTime
	}
	if floor := n.floor(from, id, within); k.epoch < floor && from.member.Quorum() {
		n.w.fail("old-epoch", "%s names %d for %s in epoch %d, which has a committed record of epoch %d", from, leader, id, epoch, floor)
	}
}

func (n *names) hasTwoReplicas(id kafkaproto.PartitionID) bool {
	t := n.w.newest.TopicByID(id.Topic)
	return t != nil && len(t.Partitions[id.Partition].Replicas) == 2
}

// hint checks a leader in an error response (KIP-951).
func (n *names) hint(from *Broker, id kafkaproto.PartitionID, leader, epoch int32) {
	k := leaderKey{id, kafkaproto.LeaderEpoch(epoch)}
	presumesSuccessor := !from.member.Quorum() && n.w.check.leaders[leaderKey{id, k.epoch - 1}] == from.node
	if leader >= 0 && !presumesSuccessor {
		n.claim(from, k, kafkaproto.NodeID(leader))
	}
}

// shareHint allows no presumed successor, because Java's share consumer never revises one. Zeros stand for no hint.
func (n *names) shareHint(from *Broker, id kafkaproto.PartitionID, leader, epoch int32) {
	if leader > 0 {
		n.claim(from, leaderKey{id, kafkaproto.LeaderEpoch(epoch)}, kafkaproto.NodeID(leader))
	}
}

// coordinators checks FindCoordinator. It has no epoch, so it cannot give one a second leader. But it must not be outdated:
// unless its broker is isolated, it names a leader of an epoch that Metadata could name.
func (n *names) coordinators(from *Broker, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse, after time.Duration) {
	mayGuess := req.Version <= 2 && after >= guessTime // The broker may have been isolated before that pause.
	if mayGuess || !from.member.Quorum() {
		return
	}

	all := resp.Coordinators
	if req.Version < 4 {
		all = []kmsg.FindCoordinatorResponseCoordinator{{NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}
	}

	id := n.storedAs(kafkaproto.TopicID{}, new(coordinatorTopics[req.CoordinatorType]), 0)
	floor := n.floor(from, id, newsTime)
	for _, c := range all {
		if c.ErrorCode != 0 {
			continue
		}

		n.checked[n.key]++
		if !n.ledSince(kafkaproto.NodeID(c.NodeID), id, floor) {
			n.w.fail("old-epoch", "%s names coordinator %d, which has not led %s in epoch %d or later", from, c.NodeID, id, floor)
		}
	}
}

func (n *names) ledSince(node kafkaproto.NodeID, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) bool {
	for k, leader := range n.w.check.leaders {
		if k.id == id && k.epoch >= epoch && leader == node {
			return true
		}
	}
	return false
}

func (n *names) claim(from *Broker, k leaderKey, named kafkaproto.NodeID) {
	n.checked[n.key]++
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
func (n *names) floor(b *Broker, id kafkaproto.PartitionID, within time.Duration) kafkaproto.LeaderEpoch {
	floor := n.w.check.truth[id][b.shown[id]-1].epoch // of its own replica

	before := n.w.clock.Now().Add(-within)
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
