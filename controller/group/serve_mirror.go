package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Position is a committed offset.
type Position struct {
	Offset   kafkaproto.Offset
	Epoch    kafkaproto.LeaderEpoch
	Metadata string
	// Mirrored is true if CommitMirrored marked it.
	Mirrored bool
	// Proof is the leader epoch that proves Offset (package history), or NoEpoch.
	Proof kafkaproto.LeaderEpoch
	// IntactThrough is as in Start.
	IntactThrough kafkaproto.LeaderEpoch
	// IsStart is true if no member has had the partition yet. Offset then stands for the log start.
	IsStart bool
}

// StartEpoch sets Position.IsStart if it is the leader epoch of an offset in CommitMirrored or CommitRestored.
const StartEpoch kafkaproto.LeaderEpoch = -2

// CommitMirrored commits offsets that a mirror has copied. With mark, which needs feature level 6, the records say so.
func (s *Service) CommitMirrored(req *kmsg.OffsetCommitRequest, mark bool, reply func(*kmsg.OffsetCommitResponse)) {
	in := &commitInput{version: req.Version, group: req.Group, generation: -1, retention: -1, mirrored: mark, seek: true, copies: true}
	s.commitOffsets(req, in, reply)
}

// Positions returns all committed offsets of a group that this broker coordinates.
func (s *Service) Positions(group string, done func(map[kafkaproto.TopicPartition]Position, error)) {
	s.ask(group, &fetchInput{group: group, all: s.o.Topics(), epoch: -1}, func(out any, err error) {
		if e, ok := out.(*kerr.Error); ok && err == nil {
			err = e
		}
		topics, _ := out.([]fetchedTopic)
		all := make(map[kafkaproto.TopicPartition]Position)
		for _, t := range topics {
			for _, p := range t.partitions {
				tp := kafkaproto.TopicPartition{Topic: t.topic, Partition: p.partition}
				all[tp] = Position{p.offset, p.epoch, p.metadata, p.mirrored, p.proof, p.intactThrough, p.start == atLogStart}
			}
		}
		done(all, err)
	})
}
