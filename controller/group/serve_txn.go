package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// txnOffsetsByID is the version of TxnOffsetCommit from which on topics are named by id.
const txnOffsetsByID = 6

// Moment is a place in the order in which transactions end here.
func (s *Service) Moment() uint64 { return s.moments.Add(1) }

// TxnOffsetCommit stores offsets that count when their transaction commits, within the limits of a user. The caller has
// verified that the partition of OffsetsTopic is part of the transaction; asked is the Moment at which it asked the
// coordinator. A transaction that has ended since is no longer open, and the client has to retry.
func (s *Service) TxnOffsetCommit(u *usage.User, req *kmsg.TxnOffsetCommitRequest, asked uint64, reply func(*kmsg.TxnOffsetCommitResponse)) {
	// The two requests differ in what names the transaction.
	plain := kmsg.NewPtrOffsetCommitRequest()
	plain.Topics = make([]kmsg.OffsetCommitRequestTopic, len(req.Topics))
	if req.Version >= txnOffsetsByID {
		plain.Version = offsetsByID
	}
	for i := range req.Topics {
		t, pt := &req.Topics[i], &plain.Topics[i]
		pt.Topic, pt.TopicID, pt.Partitions = t.Topic, t.TopicID, make([]kmsg.OffsetCommitRequestTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			p, pp := &t.Partitions[j], &pt.Partitions[j]
			pp.Partition, pp.Offset, pp.LeaderEpoch, pp.Metadata = p.Partition, p.Offset, p.LeaderEpoch, p.Metadata
		}
	}
	in := &commitInput{
		version: req.Version, group: req.Group, member: req.MemberID, instance: wire.Deref(req.InstanceID),
		generation: req.Generation, retention: -1, producer: &coord.Producer{
			ID: kafkaproto.ProducerID(req.ProducerID), Epoch: kafkaproto.ProducerEpoch(req.ProducerEpoch),
		}, asked: asked, user: u,
	}
	s.commitOffsets(plain, in, func(resp *kmsg.OffsetCommitResponse) {
		out := kmsg.NewPtrTxnOffsetCommitResponse()
		out.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(resp.Topics))
		for i := range resp.Topics {
			t, ot := &resp.Topics[i], &out.Topics[i]
			ot.Topic, ot.TopicID, ot.Partitions = t.Topic, t.TopicID, make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
			for j := range t.Partitions {
				ot.Partitions[j].Partition, ot.Partitions[j].ErrorCode = t.Partitions[j].Partition, t.Partitions[j].ErrorCode
			}
		}
		reply(out)
	})
}

// EndTxn ends a transaction on a partition of OffsetsTopic that this broker leads: its offsets count from
// now on, or never will. done is called when the marker is committed.
func (s *Service) EndTxn(partition int32, m coord.Marker, done func(error)) {
	if partition < 0 || partition >= s.partitions() {
		done(kerr.UnknownTopicOrPartition)
		return
	}
	s.rt.Submit(partition, &endTxnInput{marker: m, at: s.Moment()}, func(_ any, err error) { done(err) })
}
