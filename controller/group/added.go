package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// A group reads a partition from offset 0 if the partition was added to a topic that the group was reading. Otherwise
// auto.offset.reset=latest would skip the records that are written before a member finds the partition.
//
// The evidence is the topic's partition count while members subscribed to it. From feature level 13 each commit stores
// that count. Until a group has such a commit, the coordinator remembers the count while the group has members. It adds
// the count to earlier commits at the finalization.
//
//	a member commits partition 0 of 2    stored: 0, with the count 2
//	the topic grows to 4                 OffsetFetch returns offset 0 for partitions 2 and 3, and writes nothing
//	any commit in that topic             also stores offset 0 for partitions 2 and 3, and the count 4
//
// All partitions of a topic that was created while the group had members count as added (creations.go). The offset 0 stands for
// the log start until a member has the partition (starts.go).
//
// A group that never had members gives no evidence, so tools and consumers that assign partitions themselves are unaffected.

// offerMs is how long a group without commits in a topic is given offset 0, from the first time. It covers the rebalances
// before a first commit. A group that never commits would otherwise repeat the partition after every rebalance.
const offerMs = 60_000

// sighting is the partition count of a topic when a group was first seen to read it.
type sighting struct {
	topic      kafkaproto.TopicID
	partitions int32
	// The partitions before offeredTo have been given to a member since offeredAt, which is monotonic.
	offeredTo int32
	offeredAt int64
}

// sightings are by group and topic name. They are not stored.
type sightings map[string]map[string]*sighting

// growth describes the partitions that were added to a topic that a group reads.
type growth struct {
	// Those from known to before count were added. count is 0 if the group is not known to read the topic.
	known, count int32
	// seen is the evidence, unless that is stored.
	seen *sighting
}

func (g growth) added(partition int32) bool {
	return g.known <= partition && partition < g.count
}

func (m *Machine) subscribed(group, topic string) bool {
	g := m.find(group)
	return g != nil && m.share.Group(group) == nil && g.Subscribed(topic)
}

func (m *Machine) committedIn(group, topic string, id kafkaproto.TopicID, partition int32) bool {
	o := m.offsets.Committed(offsets.Key{Group: group, Topic: topic, Partition: partition})
	return o != nil && o.BelongsTo(id)
}

// growthOf compares a topic with what a group knows of it. It notes the first sighting of a subscription.
func (m *Machine) growthOf(group, topic string, id kafkaproto.TopicID) growth {
	current, count, ok := m.env.Topics().Topic(topic)
	if !ok || current != id {
		return growth{}
	}
	if known := m.offsets.KnownPartitions(group, topic, id); known > 0 {
		delete(m.sighted[group], topic)
		return growth{known: known, count: count}
	}
	if !m.subscribed(group, topic) {
		return growth{}
	}

	seen := m.sighted[group][topic]
	if seen == nil || seen.topic != id {
		seen = &sighting{topic: id, partitions: count}
		if m.claimCreation(group, topic, id) {
			seen.partitions = 0
		}
		if m.sighted[group] == nil {
			m.sighted[group] = make(map[string]*sighting)
		}
		m.sighted[group][topic] = seen
	}
	if m.env.Now.Steady-seen.offeredAt > offerMs && !m.offsets.HasTopic(group, topic) {
		seen.partitions = max(seen.partitions, seen.offeredTo)
	}
	return growth{known: seen.partitions, count: count, seen: seen}
}

// recheckSightings implements shard.Env.Changed.
func (m *Machine) recheckSightings(group string) {
	if n := len(m.recheck); n == 0 || m.recheck[n-1] != group {
		m.recheck = append(m.recheck, group)
	}
	if m.withBounds != nil && m.consumes(group) {
		m.survey.request(group)
	}
}

// updateSightings follows the subscriptions of the groups in recheck.
func (m *Machine) updateSightings() {
	m.recheckCreations()
	for _, group := range m.recheck {
		m.followMembers(group)
		m.forgetLeftStarts(group)
		if len(m.noted[group]) > 0 && m.commits(group) { // It has subscribed to a topic in which it has offsets.
			m.storeStarts(group)
		}
		maps.DeleteFunc(m.sighted[group], func(topic string, seen *sighting) bool {
			left := !m.subscribed(group, topic)
			if left && seen.partitions == 0 && seen.offeredTo == 0 {
				m.creations.release(group, seen.topic)
			}
			return left
		})
		if len(m.sighted[group]) == 0 {
			delete(m.sighted, group)
		}

		if g := m.find(group); g != nil && m.share.Group(group) == nil {
			topics := m.env.Topics()
			for name := range g.Topics() {
				id, _, _ := topics.Topic(name)
				m.growthOf(group, name, id)
			}
		}
	}
	m.recheck = nil
	m.startSurvey()
}

// startAdded gives offset 0 to the added partitions that have no committed offset.
func (m *Machine) startAdded(group string, t *fetchedTopic) {
	g := m.growthOf(group, t.topic, t.topicID)
	unknown := func(o fetchedOffset) bool { return o.partition >= g.count }
	if g.count > 0 && slices.ContainsFunc(t.partitions, unknown) { // the group's leader may have newer metadata
		g.count = max(g.count, m.classic.AssignedPartitions(group, t.topic))
	}

	for i := range t.partitions {
		o := &t.partitions[i]
		if o.code == 0 && g.added(o.partition) && !m.committedIn(group, t.topic, t.topicID, o.partition) {
			o.offset = 0
			if m.cluster.givesStart(t.topic, group) {
				o.start = atLogStart
			}
		}
	}
	if g.seen != nil && max(g.known, g.seen.offeredTo) < g.count {
		m.noteOffer(group, t.topic, g)
	}
}

// noteOffer starts offerMs once members have the added partitions. A classic group may take minutes to find them, and
// until then only monitoring asks for their offsets.
func (m *Machine) noteOffer(group, topic string, g growth) {
	if assigned := m.assignedPartitions(group, topic, g); assigned > g.seen.offeredTo {
		if isNewTopic := g.known == 0; isNewTopic && g.seen.offeredTo == 0 {
			m.lapseLater(group, topic, g.seen.topic)
		}
		g.seen.offeredTo = assigned
		g.seen.offeredAt = m.env.Now.Steady
	}
}

// assignedPartitions returns how many partitions of a subscribed topic the members know.
func (m *Machine) assignedPartitions(group, topic string, g growth) int32 {
	if m.classic.Group(group) != nil {
		return min(g.count, m.classic.AssignedPartitions(group, topic))
	}
	return g.count
}

// unstarted lists the added partitions that have no committed offset.
func (m *Machine) unstarted(group, topic string, id kafkaproto.TopicID) (partitions []int32) {
	g := m.growthOf(group, topic, id)
	for p := g.known; g.added(p); p++ {
		if !m.committedIn(group, topic, id, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// storeAdded commits offset 0 in the added partitions, ahead of a commit in their topic. It returns the partition count
// to store with that commit, or 0.
func (m *Machine) storeAdded(group, topic string, id kafkaproto.TopicID) (count int32) {
	g := m.growthOf(group, topic, id)
	if m.cluster.o.Image().FeatureLevel() >= feature.Level13 {
		count = max(g.known, g.count)
	}
	if !g.added(g.known) {
		return count
	}

	marked := m.cluster.remembersStart(topic, group)
	for _, p := range m.unstarted(group, topic, id) {
		key := offsets.Key{Group: group, Topic: topic, Partition: p}
		if !m.offsets.IsPending(key) { // a later record would take precedence over the transaction's
			start := offsets.Value{Epoch: kafkaproto.NoEpoch, Committed: m.env.Now.Wall, Expires: -1, TopicID: id, Partitions: count}
			start.Start = marked
			m.offsets.Write(key, &start, nil)
		}
	}
	if g.seen != nil {
		*g.seen = sighting{topic: id, partitions: g.count}
	}
	return count
}

// followFinalization gives the groups what the new feature level adds, without waiting for their next commit or rebalance.
func (m *Machine) followFinalization() {
	m.countEarlierCommits()
	for _, group := range m.sortedGroups() {
		m.recheckSightings(group)
	}
}

// countEarlierCommits stores a partition count for each topic whose offsets have none, in the groups that have had members.
// Partitions that a stopped group may have read without a commit are below that count, so they are not repeated.
func (m *Machine) countEarlierCommits() {
	if m.cluster.o.Image().FeatureLevel() < feature.Level13 {
		return
	}

	topics := m.env.Topics()
	for _, group := range m.sortedGroups() {
		if g := m.find(group); g == nil || g.Summary().ProtocolType == "" {
			continue
		}

		keys := slices.CompactFunc(m.offsets.Keys(group, ""), func(a, b offsets.Key) bool { return a.Topic == b.Topic })
		for _, key := range keys {
			id, count, exists := topics.Topic(key.Topic)
			first := m.offsets.Committed(key)
			if exists && first != nil && !first.Mirrored {
				m.keepCount(group, key.Topic, id, cmp.Or(m.growthOf(group, key.Topic, id).known, count))
			}
		}
	}
}

// keepCount rewrites one offset with a partition count, unless an offset has it. After a deletion has removed all that
// had it, the deleted partitions would otherwise look added.
func (m *Machine) keepCount(group, topic string, id kafkaproto.TopicID, count int32) {
	if m.offsets.KnownPartitions(group, topic, id) >= count {
		return
	}

	for _, key := range m.offsets.Keys(group, topic) {
		if m.committedIn(group, topic, id, key.Partition) && !m.offsets.IsPending(key) {
			o := m.offsets.Committed(key)
			o.TopicID, o.Partitions = id, count
			m.offsets.Write(key, o, nil)
			return
		}
	}
}

// withUnstarted adds the added partitions to a group's sorted offsets, so that its lag includes them.
func (m *Machine) withUnstarted(group string, all []OffsetStats) []OffsetStats {
	topics, stored := m.env.Topics(), len(all)
	for i, o := range all {
		if i > 0 && all[i-1].Topic == o.Topic {
			continue
		}

		id, _, _ := topics.Topic(o.Topic)
		for _, p := range m.unstarted(group, o.Topic, id) {
			all = append(all, OffsetStats{Topic: o.Topic, Partition: p, Committed: o.Committed})
		}
	}
	if len(all) > stored {
		slices.SortFunc(all, func(a, b OffsetStats) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
	}
	return all
}
