package api

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// offsetForLeaderEpoch answers key 23, versions 0 to 4: where an epoch ended in our log, so that a
// client can tell whether what it read is still there (KIP-320, row 34). ACL: Describe Topic.
//
// Clients ask when they hear of a new leader, and may wait for seconds until they ask again: who comes before it is
// ready is answered when it is.
func (b *Broker) offsetForLeaderEpoch(r *Request) {
	b.answerEpochEnds(r, b.Clock.Now().Add(b.atDistance(electionPatience)))
}

func (b *Broker) answerEpochEnds(r *Request, until time.Time) {
	req := r.Body.(*kmsg.OffsetForLeaderEpochRequest)
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	soon := false
	for _, t := range req.Topics {
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = t.Topic
		topic, terr := b.topic(t.Topic, kafkaproto.TopicID{}, false)
		for _, ask := range t.Partitions {
			rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			rp.Partition, rp.LeaderEpoch, rp.EndOffset = ask.Partition, -1, -1
			err := terr
			if err == nil {
				err = epochEndOf(&rp, topic, ask)
			}
			if terr == nil && errors.Is(err, kerr.NotLeaderForPartition) {
				soon = b.electing(topic.PartitionID(ask.Partition)) || soon
			}
			rp.ErrorCode = kafkaproto.Code(err)
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if soon && b.Clock.Now().Before(until) {
		b.Clock.AfterFunc(electionLook, func() { b.answerEpochEnds(r, until) })
		return
	}
	r.Respond(resp)
}

func epochEndOf(
	rp *kmsg.OffsetForLeaderEpochResponseTopicPartition, t *Topic,
	ask kmsg.OffsetForLeaderEpochRequestTopicPartition,
) error {
	p, err := t.partition(ask.Partition)
	if err != nil {
		return err
	}
	if err := p.CheckEpoch(kafkaproto.LeaderEpoch(ask.CurrentLeaderEpoch)); err != nil {
		return err
	}
	if err := p.Offline(); err != nil {
		return err
	}
	epoch, end := p.EpochEnd(kafkaproto.LeaderEpoch(ask.LeaderEpoch))
	rp.LeaderEpoch, rp.EndOffset = int32(epoch), int64(end)
	return nil
}
