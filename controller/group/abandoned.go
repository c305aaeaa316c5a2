package group

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Kafka deletes an offset that has not been used for a week, and its group then skips or repeats records. With
// Config.KeepOffsets, a group's offsets in a topic are instead abandoned once Kafka would have deleted them all. They leave
// the metrics, and still serve the group if it returns. They expire when the log start has passed every one of them,
// because a consumer is then reset with or without them.
//
//	committed  log start  after a week
//	100        0          abandoned
//	100        100        abandoned, because the next record gets offset 100
//	100        101        expired
//
// abandoned_limit.go bounds their memory.

// Abandoned describes the offsets that a group has not used for Config.OffsetRetentionMs.
type Abandoned struct {
	Group string
	// Whole means that the group has no members and no other offsets.
	Whole bool
	// Topics are sorted by name.
	Topics []AbandonedTopic
}

// AbandonedTopic says for how long a group has not used a topic, at least.
type AbandonedTopic struct {
	Name     string
	UnusedMs int64
}

func (a Abandoned) has(topic string) bool {
	_, found := slices.BinarySearchFunc(a.Topics, topic, func(t AbandonedTopic, name string) int { return cmp.Compare(t.Name, name) })
	return found
}

// Abandoned lists the groups of the loaded shards that have abandoned a topic, and calls done once.
func (s *Service) Abandoned(done func([]Abandoned)) {
	shards := s.rt.Shards()
	parts := make([][]Abandoned, len(shards))
	gather(len(shards), func(i int, ready func()) {
		s.rt.Inspect(shards[i], func(m coord.Machine[input, any]) { parts[i] = m.(*Machine).allAbandoned() }, func(bool) { ready() })
	}, func() { done(slices.Concat(parts...)) })
}

// outlastsRetention reports whether time alone does not expire a committed offset. A client may have chosen its own retention.
// A mirror's copy expires, and returns if the source still has it. Otherwise it would count as stale at a promotion.
func (m *Machine) outlastsRetention(k offsets.Key) bool {
	o := m.offsets.Committed(k)
	follows := o.Mirrored && m.cluster.o.Image().Mirrored(k.Topic) != nil
	return m.cfg.KeepOffsets && o.Expires < 0 && !follows
}

func (m *Machine) allAbandoned() (all []Abandoned) {
	for _, id := range m.sortedGroups() {
		if a := m.abandoned(id); len(a.Topics) > 0 {
			all = append(all, a)
		}
	}
	return all
}

func (m *Machine) abandoned(id string) Abandoned {
	a := Abandoned{Group: id}
	if !m.cfg.KeepOffsets || !m.offsets.Has(id) {
		return a
	}

	g, topics := m.find(id), m.offsets.Topics(id)
	for _, topic := range topics {
		if unusedMs, abandoned := m.unusedFor(g, id, topic); abandoned {
			a.Topics = append(a.Topics, AbandonedTopic{Name: topic, UnusedMs: unusedMs})
		}
	}

	s := g.Summary()
	a.Whole = s.Empty && !s.Retain && len(a.Topics) == len(topics)
	return a
}

func (m *Machine) unusedFor(g shard.Group, id, topic string) (ms int64, abandoned bool) {
	if g.Subscribed(topic) {
		return 0, false
	}

	var last int64
	for _, k := range m.offsets.Keys(id, topic) {
		at, overdue := m.overdue(g, k)
		if !overdue || m.cluster.permanent(id, m.offsets.Committed(k).Metadata) {
			return 0, false
		}
		last = max(last, at)
	}
	return m.env.Now.Earliest() - last + m.cfg.OffsetRetentionMs, true
}

// isIdle reports whether a share group has had no members for as long as makes an offset abandoned.
func (m *Machine) isIdle(g shard.Group) bool {
	since, empty := g.RetentionStart(0)
	return empty && since > 0 && m.env.Now.Earliest()-since >= m.cfg.OffsetRetentionMs
}

// cleanUpAbandoned deletes the groups beyond the limit and returns their offsets. It asks for the log starts of the others.
func (m *Machine) cleanUpAbandoned() (expired []GroupStats) {
	all := m.allAbandoned()
	for _, id := range m.beyondLimit(all) {
		lost := GroupStats{Group: id}
		g := m.find(id)
		for _, k := range m.offsets.Keys(id, "") {
			lost.Offsets = append(lost.Offsets, m.expire(k))
		}
		g.Delete()
		expired = append(expired, lost)
	}

	all = slices.DeleteFunc(all, func(a Abandoned) bool { return !m.offsets.Has(a.Group) })
	m.releaseCharges(all)
	if partitions := m.partitionsOf(all); len(partitions) > 0 && m.withBounds != nil {
		m.withBounds(partitions, m.expirePassed)
	}
	return expired
}

// partitionsOf lists the partitions of abandoned offsets, each once.
func (m *Machine) partitionsOf(all []Abandoned) (partitions []kafkaproto.PartitionID) {
	topics, listed := m.env.Topics(), make(map[kafkaproto.PartitionID]bool)
	for _, a := range all {
		for _, t := range a.Topics {
			id, _, exists := topics.Topic(t.Name)
			for _, k := range m.offsets.Keys(a.Group, t.Name) {
				if p := (kafkaproto.PartitionID{Topic: id, Partition: k.Partition}); exists && !listed[p] {
					listed[p] = true
					partitions = append(partitions, p)
				}
			}
		}
	}
	return partitions
}

// expirePassed deletes the abandoned offsets of each topic in which they all precede the log start.
func (m *Machine) expirePassed(bounds Bounds) {
	var expired []GroupStats
	for _, a := range m.allAbandoned() {
		g, lost := m.find(a.Group), GroupStats{Group: a.Group}
		for _, t := range a.Topics {
			if !m.passed(a.Group, t.Name, bounds) {
				continue
			}
			for _, k := range m.offsets.Keys(a.Group, t.Name) {
				lost.Offsets = append(lost.Offsets, m.expire(k))
			}
		}

		if len(lost.Offsets) > 0 {
			expired = append(expired, lost)
		}
		if m.unused(a.Group) {
			g.Delete()
		}
	}
	m.reportExpired(expired)
}

func (m *Machine) passed(group, topic string, bounds Bounds) bool {
	id, _, _ := m.env.Topics().Topic(topic)
	for _, k := range m.offsets.Keys(group, topic) {
		log, known := bounds[kafkaproto.PartitionID{Topic: id, Partition: k.Partition}]
		if o := m.offsets.Committed(k); !known || o.Start || o.Offset >= log.Start {
			return false
		}
	}
	return len(m.unstarted(group, topic, id)) == 0
}
