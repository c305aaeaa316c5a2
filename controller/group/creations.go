package group

import (
	"maps"
	"math"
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

// newTopicMs is twice the interval at which clients look for new topics by default.
const newTopicMs = 600_000

// creations has the topics that were created lately, and the groups that had members then. It is not stored.
type creations struct {
	image  *meta.Image // has been compared
	serial int64       // of the latest creation
	topics map[kafkaproto.TopicID]*creation
	runs   map[string][]run // by group, in order
	// unchecked has the names that recheckCreations has not seen.
	unchecked []string
}

type creation struct {
	serial int64
	at     int64 // monotonic
	// claimed has the groups that have been given the start. A restart or a deletion of offsets must not renew it.
	claimed map[string]bool
}

// run is a time in which a group had members. It covers the serials above after, up to and including through.
type run struct{ after, through int64 }

const stillRunning = math.MaxInt64

// consumes reports whether a group has members that may commit offsets.
func (m *Machine) consumes(group string) bool {
	g := m.find(group)
	return g != nil && m.share.Group(group) == nil && g.Summary().Members > 0
}

// followImage notes the topics that were created since the last step. Heartbeats keep that short while a group has members.
func (m *Machine) followImage() {
	b := &m.creations
	old, img := b.image, m.cluster.o.Image()
	b.image = img
	if old == nil || old == img || len(b.runs) == 0 {
		return
	}

	for _, c := range meta.TopicChanges(old, img) {
		if c.Old != nil || !beginsEmpty(old, img, c.New) {
			continue
		}
		if b.topics == nil {
			b.topics = make(map[kafkaproto.TopicID]*creation)
		}
		b.serial++
		b.topics[c.New.ID] = &creation{serial: b.serial, at: m.env.Now.Steady}
		b.unchecked = append(b.unchecked, c.New.Name)
	}
}

// beginsEmpty reports whether a topic that img has and old lacks holds only records that are younger than itself.
func beginsEmpty(old, img *meta.Image, t *meta.Topic) bool {
	restore := img.TopicRestore(t.Name)
	restoredAlone := restore != nil && restore.ID == t.ID
	restoredWithCluster := img.Restoring() || (img.RestoredTopic(t.Name) != nil && old.RestoredTopic(t.Name) == nil)
	return !t.Internal && !t.IsView() && !restoredAlone && !restoredWithCluster && img.Mirrored(t.Name) == nil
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

// claimCreation reports whether a topic is new to a group that has just subscribed to it. It is true at most once.
func (m *Machine) claimCreation(group, topic string, id kafkaproto.TopicID) bool {
	m.followImage() // The metadata may have changed within the step.
	created := m.creations.topics[id]
	if created == nil || created.claimed[group] || m.env.Now.Steady-created.at > newTopicMs || !m.cluster.remembersStart(topic, group) {
		return false
	}
	if !slices.ContainsFunc(m.creations.runs[group], func(r run) bool { return r.after < created.serial && created.serial <= r.through }) {
		return false
	}

	if created.claimed == nil {
		created.claimed = make(map[string]bool)
	}
	created.claimed[group] = true
	return true
}

// release undoes the claim of a group that has stopped before a member had the start.
func (b *creations) release(group string, id kafkaproto.TopicID) {
	if created := b.topics[id]; created != nil {
		delete(created.claimed, group)
	}
}

func (b *creations) setRunning(group string, running bool) {
	runs := b.runs[group]
	last := len(runs) - 1
	switch wasRunning := last >= 0 && runs[last].through == stillRunning; {
	case running == wasRunning:
	case running:
		b.setRuns(group, append(runs, run{after: b.serial, through: stillRunning}))
	case runs[last].after == b.serial:
		b.setRuns(group, runs[:last])
	default:
		runs[last].through = b.serial
	}
}

func (b *creations) setRuns(group string, runs []run) {
	if len(runs) == 0 {
		delete(b.runs, group)
		return
	}

	if b.runs == nil {
		b.runs = make(map[string][]run)
	}
	b.runs[group] = runs
}

// expire forgets the creations that no group can claim any more, and the runs that cover no other.
func (b *creations) expire(now int64) {
	maps.DeleteFunc(b.topics, func(_ kafkaproto.TopicID, created *creation) bool { return now-created.at > newTopicMs })
	oldest := b.serial + 1
	for _, created := range b.topics {
		oldest = min(oldest, created.serial)
	}

	for group, runs := range b.runs {
		b.setRuns(group, slices.DeleteFunc(runs, func(r run) bool { return r.through < oldest }))
	}
}
