package group

import (
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Many clients commit only the partitions from which they have read. In the others auto.offset.reset=latest applies again
// after each restart, and skips the records that arrived meanwhile. The coordinator cannot see a client's policy, but in an
// empty partition all policies give the same offset. It notes that offset (survey.go), and stores it if the group commits.
//
//	a member is assigned partitions 0 to 2   noted: 0 for partition 1. Partitions 0 and 2 have records, and get nothing.
//	a rebalance within offerMs               OffsetFetch returns 0 for partition 1, if that has records by now
//	the first commit, however late           also stores offset 0 for partition 1

// startKind says how the bounds of a log change an offset that OffsetFetch returns.
type startKind int8

const (
	notAStart startKind = iota
	// atLogStart is raised to the log start, because the group has not lost the records that it never had.
	atLogStart
	// unlessEmpty is atLogStart, but is withheld while the log is empty. The policy "none" then fails as it does in Kafka.
	unlessEmpty
)

// notedStarts are by group and topic name. They are not stored.
type notedStarts map[string]map[string]*notedTopic

type notedTopic struct {
	topic kafkaproto.TopicID
	at    int64 // monotonic
	// offsets are by partition, and -1 where there is no start.
	offsets []kafkaproto.Offset
	// left is true while no member subscribes to the topic.
	left bool
	// lapsed is true for a new topic whose offer has ended under an earlier coordinator. All its partitions have a start.
	lapsed bool
}

func (n *notedTopic) start(partition int32) (kafkaproto.Offset, bool) {
	if n == nil || partition < 0 || int(partition) >= len(n.offsets) {
		return -1, false
	}
	return n.offsets[partition], n.offsets[partition] >= 0
}

func (n *notedTopic) offerEnded(now int64) bool { return now-n.at > offerMs }

// of returns the starts of a group in a topic, or nil.
func (s notedStarts) of(group, topic string, id kafkaproto.TopicID) *notedTopic {
	if n := s[group][topic]; n != nil && n.topic == id {
		return n
	}
	return nil
}

func (s notedStarts) put(group, topic string, n *notedTopic) {
	if s[group] == nil {
		s[group] = make(map[string]*notedTopic)
	}
	s[group][topic] = n
}

func (s notedStarts) forget(group, topic string) {
	delete(s[group], topic)
	if len(s[group]) == 0 {
		delete(s, group)
	}
}

func (m *Machine) noteStart(key offsets.Key, id kafkaproto.TopicID, start kafkaproto.Offset) {
	n := m.noted.of(key.Group, key.Topic, id)
	if n == nil {
		n = &notedTopic{topic: id, at: m.env.Now.Steady}
		m.noted.put(key.Group, key.Topic, n)
	}

	for len(n.offsets) <= int(key.Partition) {
		n.offsets = append(n.offsets, -1)
	}
	n.offsets[key.Partition] = start
}

// forgetLeftStarts drops the starts in the topics that a group has left, unless it returns within the offer.
func (m *Machine) forgetLeftStarts(group string) {
	for topic, n := range m.noted[group] {
		left := !m.subscribed(group, topic)
		if (left || n.left) && n.offerEnded(m.env.Now.Steady) {
			m.noted.forget(group, topic)
		}
		n.left = left
	}
}

// lacksPosition reports whether a partition has no offset, or only one that stands for the log start.
func (m *Machine) lacksPosition(key offsets.Key, id kafkaproto.TopicID) bool {
	o := m.offsets.Committed(key)
	return o == nil || !o.BelongsTo(id) || o.Start
}

// offerNoted gives the noted starts to the partitions that have no offset.
func (m *Machine) offerNoted(group string, t *fetchedTopic) {
	n := m.noted.of(group, t.topic, t.topicID)
	if n == nil || n.offerEnded(m.env.Now.Steady) || !m.subscribed(group, t.topic) {
		return
	}

	for i := range t.partitions {
		o := &t.partitions[i]
		start, noted := n.start(o.partition)
		if noted && o.code == 0 && o.offset < 0 && !m.committedIn(group, t.topic, t.topicID, o.partition) {
			o.offset = start
			o.start = unlessEmpty
		}
	}
}

// subscriptions returns the sorted topics that the members of a group read.
func (m *Machine) subscriptions(group string) []string {
	if !m.consumes(group) {
		return nil
	}
	return slices.Sorted(m.find(group).Topics())
}

// commits reports whether a group has an offset in a topic that it reads. One in another topic may be from a former use of its name.
func (m *Machine) commits(group string) bool {
	return slices.ContainsFunc(m.subscriptions(group), func(topic string) bool { return m.offsets.HasTopic(group, topic) })
}

// storeStarts commits the noted starts and the added partitions, in all topics that a group reads. It leaves out a topic
// for which the group's user has no allowance.
func (m *Machine) storeStarts(group string) {
	var user *usage.User
	if name := m.env.Charges.Holder(usage.Group, usage.Thing{ID: group}); name != "" {
		user = usage.NewUser(name, m.cluster.o.Settings.Layers().BrokerNumber("sluice.user.max.bytes"), func(error) {})
	}

	topics := m.env.Topics()
	for _, topic := range m.subscriptions(group) {
		id, _, exists := topics.Topic(topic)
		if !exists || !m.cluster.remembersStart(topic, group) {
			continue
		}

		noted := m.storable(group, topic, id)
		added := slices.DeleteFunc(m.unstarted(group, topic, id), func(p int32) bool {
			return m.offsets.IsPending(offsets.Key{Group: group, Topic: topic, Partition: p})
		})
		if n := len(noted) + len(added); n > 0 {
			if m.offsets.Reserve(user, group, topic, n) != nil {
				continue
			}
			m.storeNoted(noted, id)
			m.keepCount(group, topic, id, m.storeAdded(group, topic, id))
		}
		m.noted.forget(group, topic)
	}
}

// storable lists the noted starts that no commit has replaced. A later record would also take precedence over a transaction's.
func (m *Machine) storable(group, topic string, id kafkaproto.TopicID) (keys []offsets.Key) {
	n := m.noted.of(group, topic, id)
	if n == nil {
		return nil
	}

	for p, start := range n.offsets {
		key := offsets.Key{Group: group, Topic: topic, Partition: int32(p)}
		if start >= 0 && m.lacksPosition(key, id) && !m.offsets.IsPending(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// storeNoted keeps the stored partition count, because a higher one would hide the added partitions from storeAdded.
func (m *Machine) storeNoted(keys []offsets.Key, id kafkaproto.TopicID) {
	for _, key := range keys {
		start, _ := m.noted.of(key.Group, key.Topic, id).start(key.Partition)
		m.offsets.Write(key, &offsets.Value{
			Offset: start, Epoch: kafkaproto.NoEpoch, Committed: m.env.Now.Wall, Expires: -1, TopicID: id,
			Partitions: m.offsets.KnownPartitions(key.Group, key.Topic, id),
		}, nil)
	}
}

// resolveStarts applies the bounds of their logs to the starts among fetched offsets, and then calls done. A start whose
// leader does not respond stays as it is.
func (s *Service) resolveStarts(found []fetchedTopic, done func()) {
	var partitions []kafkaproto.PartitionID
	var starts []*fetchedOffset
	for _, t := range found {
		for i, o := range t.partitions {
			if o.start != notAStart {
				partitions = append(partitions, kafkaproto.PartitionID{Topic: t.topicID, Partition: o.partition})
				starts = append(starts, &t.partitions[i])
			}
		}
	}
	if len(starts) == 0 || s.o.Bounds == nil {
		done()
		return
	}

	s.o.Bounds(partitions, func(bounds Bounds) {
		for i, o := range starts {
			switch log, known := bounds[partitions[i]]; {
			case !known:
			case o.start == unlessEmpty && log.Start == log.End:
				o.offset = -1
			default:
				o.offset = max(o.offset, log.Start)
			}
		}
		done()
	})
}
