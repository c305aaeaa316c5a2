package api

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// referralPause delays a response that only refers the consumer, so that one with nowhere to go does not spin. It also
// separates two judgements of a connection's current followers. Neither need follow the distance.
const referralPause = 250 * time.Millisecond

var errOutdatedReplica = kafkaproto.Faultf(kerr.NotLeaderForPartition,
	"this replica is not in sync with a leader, and may lack newer records")

// errHandedOver replaces FENCED_LEADER_EPOCH during a shutdown. The fetch then waits for the new leader and names it, which
// franz-go heeds only with this code.
var errHandedOver = kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker is stopping")

// stopping reports whether this broker has announced its shutdown.
func (b *Broker) stopping() bool { return b.announcedStop(b.NodeID) }

func (b *Broker) announcedStop(id kafkaproto.NodeID) bool {
	n := b.Controller.Image().Node(id)
	return n != nil && n.Stopping
}

// candidates returns the brokers to which a leader may send the consumer of a rack, or nil.
func (op *fetchOp) candidates(rack string) []kafkaproto.NodeID {
	near := op.b.inRack(op.r.Conn, rack)
	if op.keepsReplica {
		near = slices.DeleteFunc(near, op.b.announcedStop)
	}
	if len(near) == 0 {
		return nil
	}
	return near
}

// leaderBeforeStop returns the leader as the preferred replica for a consumer that would not leave this follower once it
// has stopped, or false. That includes a follower in another rack, to which an earlier stop has sent the consumer.
func (op *fetchOp) leaderBeforeStop(t *Topic, p *engine.Partition, part *fetchPart) (kafkaproto.NodeID, bool) {
	if !op.keepsReplica || t.views != nil || !op.b.stopping() {
		return 0, false
	}

	facts := op.b.partitionFacts(p.ID())
	leader, ok := facts.Preferred(part.currentEpoch)
	return leader, ok && facts.Led
}

// judgementDue reports whether an evaluation judges its followers. That takes the leader table's lock for each of them, so
// a busy consumer's fetches do it only now and then.
func (op *fetchOp) judgementDue(final bool) bool {
	if op.b.Peers == nil {
		return false
	}

	at := &op.r.Info().activity.referral.judgeAt
	now := op.b.Clock.Steady()
	if !final && int64(now) < at.Load() {
		return false
	}
	at.Store(int64(now + referralPause))
	return true
}

// exhaustsReplica reports whether the consumer has read all that an outdated follower has.
func (op *fetchOp) exhaustsReplica(p *engine.Partition, part *fetchPart) bool {
	if op.b.Peers == nil {
		return false
	}

	lead := p.Leadership()
	trusted := lead.Leading || (lead.Leader >= 0 && !op.judging)
	if trusted {
		return false
	}
	if p.Offline() != nil {
		_, led := op.b.knownLeader(p.ID())
		return led && op.sentByRack // Other consumers get the reason.
	}
	if part.offset < p.Limit(op.iso) {
		return false
	}

	standing := op.b.followerStanding(p.ID())
	if standing != current {
		op.r.Info().activity.referral.judgeAt.Store(0)
		op.endWaitAfter(referralPause) // No watcher reports the end of followerPatience.
	}
	return standing == outdated
}

// refer returns the error to report for a partition. It sends a consumer that reads here because of its rack back to the
// leader with a preferred replica instead: after an error, franz-go and KafkaJS stay at their follower.
func (op *fetchOp) refer(res *fetchResult, t *Topic, err error) error {
	if err == nil || op.b.Peers == nil || op.asBroker() {
		return err
	}

	b := op.b
	id := t.PartitionID(res.part.partition)
	if errors.Is(err, kerr.FencedLeaderEpoch) && b.stopping() && !b.leads(id) {
		return errHandedOver
	}
	if !errors.Is(err, kerr.NotLeaderForPartition) {
		return err
	}

	facts := b.partitionFacts(id)
	res.referred = facts.CutOff() || errors.Is(err, errOutdatedReplica)

	leader, ok := facts.Preferred(res.part.currentEpoch)
	if !ok || t.views != nil || !op.sentByRack {
		return err
	}

	res.preferred = &leader
	res.referred = true
	res.committed = false
	return nil
}

// dismiss closes the connection of a KafkaJS consumer instead of rejecting a partition from which this broker is cut off,
// and reports whether it did. The consumer then asks only the other brokers for metadata. After an error it could ask this one.
func (op *fetchOp) dismiss() bool {
	r := op.r
	if r.Info().activity.referral.greeted.Load() || !r.referralClient().Is(referral.SkipsLeaderless) {
		return false
	}

	cutOff := func(res fetchResult) bool {
		return res.referred && res.code != 0 && op.b.cutOffFrom(res.topic.PartitionID(res.part.partition))
	}
	if !slices.ContainsFunc(op.results, cutOff) || !r.referable() {
		return false
	}

	for i := range op.results {
		op.results[i].release()
	}
	r.Close("")
	return true
}
