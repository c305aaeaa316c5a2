package offsets

import (
	"iter"
	"maps"

	"github.com/sluicelog/sluice/kafkaproto"
)

// GroupIDs returns the groups with committed or pending offsets, in any order.
func (s *Store) GroupIDs() iter.Seq[string] { return maps.Keys(s.groups) }

// Has reports whether a group has committed or pending offsets.
func (s *Store) Has(id string) bool { return s.groups[id] != nil }

// Keys returns the sorted keys of a group's committed and pending offsets. An empty topic selects all topics.
func (s *Store) Keys(id, topic string) []Key {
	if g := s.groups[id]; g != nil {
		return g.keys(topic)
	}
	return nil
}

// Committed returns a copy of a committed offset, or nil.
func (s *Store) Committed(k Key) *Value {
	if o, _ := s.topic(k).find(k.Partition); o != nil {
		return &Value{o.offset, o.epoch, o.metadata, o.committed, o.expires, o.topicID, o.mirrored, o.proof, o.intact, o.partitions, o.start}
	}
	return nil
}

// HasTopic reports whether a group has committed or pending offsets in a topic.
func (s *Store) HasTopic(group, topic string) bool {
	return s.topic(Key{Group: group, Topic: topic}) != nil
}

// Topics returns the topics in which a group has committed or pending offsets, in ascending order.
func (s *Store) Topics(group string) (names []string) {
	if g := s.groups[group]; g != nil {
		for _, t := range g.topics {
			names = append(names, t.name)
		}
	}
	return names
}

// Bytes estimates the heap of a group's offsets in a topic.
func (s *Store) Bytes(group, topic string) int {
	if t := s.topic(Key{Group: group, Topic: topic}); t != nil {
		return t.bytes
	}
	return 0
}

// KnownPartitions returns the highest Value.Partitions of a group's committed offsets in a topic.
func (s *Store) KnownPartitions(group, topic string, id kafkaproto.TopicID) int32 {
	t := s.topic(Key{Group: group, Topic: topic})
	if t == nil {
		return 0
	}

	if t.widest == nil || t.widest.topicID != id {
		t.widest = &shared{topicID: id}
		for i := range t.offsets {
			t.widen(t.offsets[i].shared)
		}
	}
	return t.widest.partitions
}

// IsPending reports whether an open transaction has an offset for the key.
func (s *Store) IsPending(k Key) bool {
	if g := s.groups[k.Group]; g != nil {
		for _, pending := range g.txns {
			if pending[k] != nil {
				return true
			}
		}
	}
	return false
}

// Pending copies the offsets of all open transactions.
func (s *Store) Pending() map[kafkaproto.ProducerID]map[Key]Value {
	all := make(map[kafkaproto.ProducerID]map[Key]Value)
	for producer, groups := range s.byTxn {
		all[producer] = make(map[Key]Value)
		for _, g := range groups {
			for k, o := range g.txns[producer] {
				all[producer][k] = o.Value
			}
		}
	}
	return all
}

// BelongsTo reports whether the offset is for the topic with this ID, and not for a deleted topic of the same name.
// If either ID is unknown, the name decides.
func (v *Value) BelongsTo(id kafkaproto.TopicID) bool {
	return v.TopicID == id || v.TopicID.IsZero() || id.IsZero()
}
