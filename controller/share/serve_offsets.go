package share

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
)

type (
	askedGroup         = kmsg.DescribeShareGroupOffsetsRequestGroup
	askedTopic         = kmsg.DescribeShareGroupOffsetsRequestGroupTopic
	describedGroup     = kmsg.DescribeShareGroupOffsetsResponseGroup
	describedTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	alteredTopic       = kmsg.AlterShareGroupOffsetsResponseTopic
	alteredPartition   = kmsg.AlterShareGroupOffsetsResponseTopicPartition
	deletedTopic       = kmsg.DeleteShareGroupOffsetsResponseTopic
)

// checkGroup fails unless this broker coordinates the share group and the group has no members.
func (s *Service) checkGroup(group string, create bool, done func(error)) {
	switch err := s.o.Groups.ShareEnabled(); {
	case err != nil:
		done(err)
	case group == "":
		done(kafkaproto.Faultf(kerr.InvalidGroupID, "the group id is empty"))
	default:
		s.o.Groups.ShareGroupStatus(group, create, func(empty bool, err error) {
			if err == nil && !empty {
				err = kafkaproto.Faultf(kerr.NonEmptyGroup, "share group %q has members; stop them first", group)
			}
			done(err)
		})
	}
}

// topicID returns the zero id for an unknown topic.
func (s *Service) topicID(name string) (id kafkaproto.TopicID) {
	if t := s.o.Image().Topic(name); t != nil {
		id = t.ID
	}
	return id
}

// DescribeOffsets handles a DescribeShareGroupOffsets request.
func (s *Service) DescribeOffsets(req *kmsg.DescribeShareGroupOffsetsRequest, done func(*kmsg.DescribeShareGroupOffsetsResponse)) {
	route.Gather(req.Groups, func(g askedGroup, described func(describedGroup)) {
		s.describeGroup(g, func(topics []describedTopic, err error) {
			described(describedGroup{GroupID: g.GroupID, Topics: topics, ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)})
		})
	}, func(groups []describedGroup) {
		done(&kmsg.DescribeShareGroupOffsetsResponse{Version: req.Version, Groups: groups})
	})
}

func (s *Service) describeGroup(g askedGroup, done func([]describedTopic, error)) {
	describe := func(entries []state.Entry, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		if g.Topics == nil {
			g.Topics = s.topicsOf(entries)
		}
		route.Gather(g.Topics, func(t askedTopic, described func(describedTopic)) {
			id := s.topicID(t.Topic)
			route.Gather(t.Partitions, func(n int32, described func(describedPartition)) {
				s.describePartition(entries, kafkaproto.PartitionID{Topic: id, Partition: n}, described)
			}, func(all []describedPartition) {
				described(describedTopic{Topic: t.Topic, TopicID: id, Partitions: all})
			})
		}, func(topics []describedTopic) { done(topics, nil) })
	}
	if g.Topics != nil && s.o.Groups.ShareEnabled() == nil { // as in Kafka, any broker describes named topics
		s.list(g.GroupID, nil, describe)
		return
	}
	s.checkGroup(g.GroupID, false, func(err error) {
		switch {
		case err == nil || errors.Is(err, kerr.NonEmptyGroup):
			s.list(g.GroupID, nil, describe)
		case errors.Is(err, kerr.GroupIDNotFound) || errors.Is(err, kerr.InvalidGroupID):
			describe(nil, nil)
		default:
			done(nil, err)
		}
	})
}

// topicsOf lists all partitions of the existing topics that have entries.
func (s *Service) topicsOf(entries []state.Entry) (topics []askedTopic) {
	img := s.o.Image()
	for i, e := range entries {
		if t := img.TopicByID(e.ID.Topic); t != nil && (i == 0 || entries[i-1].ID.Topic != t.ID) {
			asked := askedTopic{Topic: t.Name}
			for n := range img.Source(t).Partitions {
				asked.Partitions = append(asked.Partitions, int32(n))
			}
			topics = append(topics, asked)
		}
	}
	return topics
}

// describePartition reports a lag of -1 if the partition has no leader.
func (s *Service) describePartition(entries []state.Entry, id kafkaproto.PartitionID, done func(describedPartition)) {
	p := describedPartition{Partition: id.Partition, StartOffset: -1, Lag: -1}
	i, found := findEntry(entries, id)
	if !found {
		done(p)
		return
	}
	s.checkEntry(entries[i], func(e state.Entry, log state.Response) {
		if p.StartOffset, p.LeaderEpoch = int64(e.Start), max(0, int32(e.LeaderEpoch)); log.Err == nil {
			p.Lag = lag(e.Progress, log.Head.Start, log.Head.End)
		}
		done(p)
	})
}

// AlterOffsets handles an AlterShareGroupOffsets request. If denySkip is not nil, it is asked before a partition of a topic
// with acked retention moves past unfinished records, and its error becomes that of the partition.
func (s *Service) AlterOffsets(
	req *kmsg.AlterShareGroupOffsetsRequest, denySkip func(topic string) error, done func(*kmsg.AlterShareGroupOffsetsResponse),
) {
	s.alterOffsets(req, state.Sought, denySkip, done)
}

func (s *Service) alterOffsets(
	req *kmsg.AlterShareGroupOffsetsRequest, mark int64, denySkip func(topic string) error, done func(*kmsg.AlterShareGroupOffsetsResponse),
) {
	create := s.namesPartition(req)
	s.checkGroup(req.GroupID, create, func(err error) {
		if err != nil && (create || !errors.Is(err, kerr.GroupIDNotFound)) {
			done(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)})
			return
		}
		route.Gather(req.Topics, func(t kmsg.AlterShareGroupOffsetsRequestTopic, altered func(alteredTopic)) {
			id := s.topicID(t.Topic)
			route.Gather(t.Partitions, func(p kmsg.AlterShareGroupOffsetsRequestTopicPartition, altered func(alteredPartition)) {
				key := state.Key{Group: req.GroupID, ID: kafkaproto.PartitionID{Topic: id, Partition: p.Partition}}
				if !create { // even if the topic has been created since
					key.ID.Topic = kafkaproto.TopicID{}
				}
				s.alterPartition(key, kafkaproto.Offset(p.StartOffset), mark, denySkip, func(err error) {
					altered(alteredPartition{Partition: p.Partition, ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)})
				})
			}, func(all []alteredPartition) { altered(alteredTopic{Topic: t.Topic, TopicID: id, Partitions: all}) })
		}, func(topics []alteredTopic) { done(&kmsg.AlterShareGroupOffsetsResponse{Topics: topics}) })
	})
}

// namesPartition reports whether a request names a partition that exists. Only such a request creates its group.
func (s *Service) namesPartition(req *kmsg.AlterShareGroupOffsetsRequest) bool {
	for _, t := range req.Topics {
		id := s.topicID(t.Topic)
		for _, p := range t.Partitions {
			if _, _, err := s.logOf(kafkaproto.PartitionID{Topic: id, Partition: p.Partition}); err == nil {
				return true
			}
		}
	}
	return false
}

func (s *Service) alterPartition(key state.Key, start kafkaproto.Offset, mark int64, denySkip func(string) error, done func(error)) {
	switch _, _, err := s.logOf(key.ID); {
	case err != nil:
		done(kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "the topic or partition does not exist"))
	case start < 0 || start > state.MaxOffset:
		done(kafkaproto.Faultf(kerr.InvalidRequest, "start offset %d is not between 0 and %d", start, state.MaxOffset))
	default:
		s.checkSeek(key, start, denySkip, func(err error) {
			if err != nil {
				done(err)
			} else {
				s.reset(key, start, mark, done)
			}
		})
	}
}

// DeleteOffsets handles a DeleteShareGroupOffsets request.
func (s *Service) DeleteOffsets(req *kmsg.DeleteShareGroupOffsetsRequest, done func(*kmsg.DeleteShareGroupOffsetsResponse)) {
	remove := func(entries []state.Entry, err error) {
		if err != nil {
			done(&kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)})
			return
		}
		route.Gather(req.Topics, func(t kmsg.DeleteShareGroupOffsetsRequestTopic, deleted func(deletedTopic)) {
			s.deleteTopic(req.GroupID, t.Topic, entries, deleted)
		}, func(topics []deletedTopic) { done(&kmsg.DeleteShareGroupOffsetsResponse{Topics: topics}) })
	}
	s.checkGroup(req.GroupID, false, func(err error) {
		if err != nil {
			remove(nil, err)
		} else {
			s.list(req.GroupID, nil, remove)
		}
	})
}

func (s *Service) deleteTopic(group, topic string, entries []state.Entry, done func(deletedTopic)) {
	id := s.topicID(topic)
	if entries = entriesOf(entries, id); len(entries) == 0 || id.IsZero() {
		done(deletedTopic{Topic: topic, ErrorCode: kerr.UnknownTopicOrPartition.Code, ErrorMessage: new("the group has no offsets for this topic")})
		return
	}
	s.deleteState(group, id, entries, func(err error) {
		done(deletedTopic{Topic: topic, TopicID: id, ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err)})
	})
}
