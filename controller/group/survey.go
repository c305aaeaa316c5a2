package group

import (
	"maps"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// A partition without a leader is asked for again after firstRetryMs, and then less and less often. A new one has none yet.
	firstRetryMs, longestRetryMs = 250, 60_000
	// surveyLostMs is the time after which a survey without a result is repeated.
	surveyLostMs = 10_000
	// maxNoted bounds the starts that a shard keeps for groups without a commit. It may be exceeded by those of one group.
	maxNoted = 100_000
)

// survey asks for the logs in which groups have no position, after each change of their members. A shard runs one at a time.
type survey struct {
	due map[string]bool
	// asked has the groups of the running survey, and incomplete those that an earlier one has left without a response.
	asked, incomplete map[string]bool
	round             int
	retry             shard.Timer
	retryMs           int32
}

func (s *survey) request(group string) {
	s.due = union(s.due, map[string]bool{group: true})
	s.retryMs = 0
}

// repeat makes the groups due that have no result.
func (s *survey) repeat() {
	s.due = union(union(s.due, s.asked), s.incomplete)
	s.asked, s.incomplete = nil, nil
	s.round++
}

// union may change a.
func union(a, b map[string]bool) map[string]bool {
	if a == nil {
		return b
	}
	maps.Copy(a, b)
	return a
}

// unplacedTopic has the partitions of a topic in which a group has neither a position nor a noted start.
type unplacedTopic struct {
	name       string
	id         kafkaproto.TopicID
	partitions []int32
}

func (m *Machine) unplaced(group string) (all []unplacedTopic) {
	topics := m.env.Topics()
	for _, name := range m.subscriptions(group) {
		id, count, exists := topics.Topic(name)
		if !exists || !m.cluster.remembersStart(name, group) {
			continue
		}

		t, noted := unplacedTopic{name: name, id: id}, m.noted.of(group, name, id)
		for p := range count {
			if _, has := noted.start(p); !has && m.lacksPosition(offsets.Key{Group: group, Topic: name, Partition: p}, id) {
				t.partitions = append(t.partitions, p)
			}
		}
		if len(t.partitions) > 0 {
			all = append(all, t)
		}
	}
	return all
}

func (m *Machine) startSurvey() {
	s := &m.survey
	if len(s.due) == 0 || len(s.asked) > 0 {
		return
	}

	var partitions []kafkaproto.PartitionID
	listed := make(map[kafkaproto.PartitionID]bool)
	s.asked, s.due = s.due, nil
	for _, group := range slices.Sorted(maps.Keys(s.asked)) {
		for _, t := range m.unplaced(group) {
			for _, p := range t.partitions {
				if id := (kafkaproto.PartitionID{Topic: t.id, Partition: p}); !listed[id] {
					listed[id] = true
					partitions = append(partitions, id)
				}
			}
		}
	}
	if len(partitions) == 0 {
		s.asked = nil
		return
	}

	round := s.round
	m.env.After(&s.retry, surveyLostMs)
	m.withBounds(partitions, func(bounds Bounds) {
		if s.round == round {
			m.finishSurvey(bounds)
		}
	})
}

func (m *Machine) finishSurvey(bounds Bounds) {
	s, room := &m.survey, maxNoted
	for group := range m.noted {
		room -= m.noted.size(group)
	}

	for _, group := range slices.Sorted(maps.Keys(s.asked)) {
		commits := m.commits(group)
		if !commits && room <= 0 {
			continue
		}

		room += m.noted.size(group)
		if !m.noteStarts(group, bounds) {
			s.incomplete = union(s.incomplete, map[string]bool{group: true})
		}
		if commits {
			m.storeStarts(group)
			delete(m.noted, group) // Those that are left are beyond its user's limit.
		}
		room -= m.noted.size(group)
	}

	s.asked = nil
	m.env.Timers.Cancel(&s.retry)
	if len(s.incomplete) > 0 {
		s.retryMs = min(max(2*s.retryMs, firstRetryMs), longestRetryMs)
		m.env.After(&s.retry, s.retryMs)
	}
}

func (s notedStarts) size(group string) (partitions int) {
	for _, n := range s[group] {
		partitions += len(n.offsets)
	}
	return partitions
}

// noteStarts notes the end of each empty partition, and the log start of each added one that a member has now. It reports
// whether all leaders have responded.
func (m *Machine) noteStarts(group string, bounds Bounds) (complete bool) {
	complete = true
	for _, t := range m.unplaced(group) {
		g := m.growthOf(group, t.name, t.id)
		noted := m.noted.of(group, t.name, t.id)
		wasNew := noted != nil && noted.lapsed
		assigned := sync.OnceValue(func() int32 { return m.assignedPartitions(group, t.name, g) })
		for _, p := range t.partitions {
			key := offsets.Key{Group: group, Topic: t.name, Partition: p}
			switch log, known := bounds[kafkaproto.PartitionID{Topic: t.id, Partition: p}]; {
			case !known:
				complete = false
			case wasNew || g.added(p) || m.committedIn(group, t.name, t.id, p):
				if p < assigned() {
					m.noteStart(key, t.id, log.Start)
				}
			case log.Start == log.End:
				m.noteStart(key, t.id, log.End)
			}
		}
	}
	return complete
}
