package group

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// A topic that is created while a group has members has no record from before the group began. All its partitions count as
// added, if the group subscribes soon enough to have been waiting for it. The coordinator cannot know more, because a classic
// member resolves its pattern itself.
//
//	12:00  the group has members, and "orders.us" is created
//	12:05  a member finds it and subscribes      the group starts at the first record
//	12:30  another group subscribes              its policy decides, as for any existing topic
//
// A new coordinator finds the creations in the metadata, and the times with members in the groups' records (runs.go).
// claims.go stores that a group may not have a start again.

// newTopicMs is twice the interval at which clients look for new topics by default.
const newTopicMs = 600_000

// creations has the topics that were created lately, and the groups that had members then.
type creations struct {
	image  *meta.Image // has been compared
	topics map[kafkaproto.TopicID]creation
	runs   map[string][]run // by group, in order
	// claimed has the starts that were given or waived. A restart of the group must not renew them.
	claimed map[claim]claimState
	// unchecked has the names that recheckCreations has not seen.
	unchecked []string
}

type creation struct {
	version, atMs int64
	steady        int64 // atMs by the monotonic clock
}

type claim struct {
	group string
	topic kafkaproto.TopicID
}

func newCreations() creations {
	return creations{
		image: meta.Empty(), topics: make(map[kafkaproto.TopicID]creation), runs: make(map[string][]run),
		claimed: make(map[claim]claimState),
	}
}

// consumes reports whether a group has members that may commit offsets.
func (m *Machine) consumes(group string) bool {
	g := m.find(group)
	return g != nil && m.share.Group(group) == nil && g.Summary().Members > 0
}

// followImage notes the new topics that the metadata has gained since the last step.
func (m *Machine) followImage() {
	b := &m.creations
	old, img := b.image, m.cluster.o.Image()
	b.image = img
	if old == img || len(b.runs) == 0 {
		return
	}

	for _, c := range meta.TopicChanges(old, img) {
		if c.Old != nil {
			continue
		}

		version, atMs, known := c.New.Creation()
		if ageMs := max(m.env.Now.Wall-atMs, 0); known && ageMs <= newTopicMs {
			b.topics[c.New.ID] = creation{version: version, atMs: atMs, steady: m.env.Now.Steady - ageMs}
			b.unchecked = append(b.unchecked, c.New.Name)
		}
	}
}

// recheckCreations rechecks the groups that had subscribed to a new topic before it existed.
func (m *Machine) recheckCreations() {
	names := m.creations.unchecked
	if len(names) == 0 {
		return
	}

	m.creations.unchecked = nil
	for _, group := range slices.Sorted(maps.Keys(m.creations.runs)) {
		if slices.ContainsFunc(names, func(name string) bool { return m.subscribed(group, name) }) {
			m.recheckSightings(group)
		}
	}
}

// claimCreation reports whether a topic is new to a group that has just subscribed to it. A coordinator says so at most once.
func (m *Machine) claimCreation(group, topic string, id kafkaproto.TopicID) bool {
	m.followImage() // The metadata may have changed within the step.
	b := &m.creations
	if b.claimed[claim{group, id}] != unclaimed || !m.isNewTo(group, topic, id) {
		return false
	}

	b.claimed[claim{group, id}] = given
	return true
}

// isNewTo reports whether a topic was created within newTopicMs, while a group had members.
func (m *Machine) isNewTo(group, topic string, id kafkaproto.TopicID) bool {
	created, known := m.creations.topics[id]
	if !known || m.env.Now.Steady-created.steady > newTopicMs || !m.cluster.remembersStart(topic, group) {
		return false
	}
	return slices.ContainsFunc(m.creations.runs[group], func(r run) bool { return r.covers(created) })
}

// release undoes the claim of a group that has stopped before a member had the start.
func (b *creations) release(group string, id kafkaproto.TopicID) { delete(b.claimed, claim{group, id}) }

// expire forgets the creations that no group can claim any more, and the runs that cover no other.
func (b *creations) expire(now int64) {
	maps.DeleteFunc(b.topics, func(_ kafkaproto.TopicID, created creation) bool { return now-created.steady > newTopicMs })
	maps.DeleteFunc(b.claimed, func(c claim, _ claimState) bool {
		_, isNew := b.topics[c.topic]
		return !isNew
	})

	for group, runs := range b.runs {
		b.setRuns(group, slices.DeleteFunc(runs, b.isUseless))
	}
}
