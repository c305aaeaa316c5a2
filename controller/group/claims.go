package group

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The keys of headers of an offset's tombstone (feature level 14). Each has the id of a new topic.
const waivedHeader, lapsedHeader = "start.waived", "start.lapsed"

// claimState is what has become of a group's start in a new topic.
type claimState int8

const (
	unclaimed claimState = iota
	// given is not stored. A new coordinator repeats an offer that has not ended, because the members may have missed it.
	given
	// lapsed means that the offer has ended before a commit. A first commit of the running group still stores the start.
	lapsed
	// waived means that a client has deleted the group's offsets.
	waived
)

// waiveCreation keeps any coordinator from giving the start of a new topic to a group whose offset was just deleted.
func (m *Machine) waiveCreation(key offsets.Key, id kafkaproto.TopicID) {
	if _, isNew := m.creations.topics[id]; !isNew || len(m.creations.runs[key.Group]) == 0 {
		return
	}

	m.creations.claimed[claim{key.Group, id}] = waived
	m.writeClaim(key, id, waivedHeader)
}

// lapseLater stores the end of an offer that begins now, unless the group has an offset in the topic by then.
func (m *Machine) lapseLater(group, topic string, id kafkaproto.TopicID) {
	lapse := func(*shard.Env) {
		if m.creations.claimed[claim{group, id}] != given || !m.isNewTo(group, topic, id) || m.offsets.HasTopic(group, topic) {
			return
		}

		m.creations.claimed[claim{group, id}] = lapsed
		m.writeClaim(offsets.Key{Group: group, Topic: topic}, id, lapsedHeader)
	}
	m.env.After(&shard.Timer{Fire: lapse}, offerMs)
}

// writeClaim writes a tombstone, so the key must have no offset.
func (m *Machine) writeClaim(key offsets.Key, id kafkaproto.TopicID, header string) {
	m.env.Out.Write(coord.Record{Key: offsets.AppendKey(nil, key), Headers: []batch.RecordHeader{{Key: header, Value: id[:]}}})
}

// replayClaim follows the tombstone of an offset.
func (m *Machine) replayClaim(r *coord.Record) error {
	key, err := offsets.DecodeKey(r.Key)
	if err != nil {
		return err
	}

	for _, h := range r.Headers {
		if len(h.Value) != len(kafkaproto.TopicID{}) {
			continue
		}

		switch c := (claim{key.Group, kafkaproto.TopicID(h.Value)}); h.Key {
		case lapsedHeader:
			m.creations.claimed[c] = lapsed
		case waivedHeader:
			m.creations.claimed[c] = waived
		}
	}
	return nil
}

// resumeOffers begins offerMs at the load for the new topics that members already have. They may not ask for offsets again
// until a rebalance, days later. After a lapse, the survey notes the starts only for a first commit.
func (m *Machine) resumeOffers() {
	for _, group := range slices.Sorted(maps.Keys(m.sighted)) {
		for _, topic := range slices.Sorted(maps.Keys(m.sighted[group])) {
			id := m.sighted[group][topic].topic
			switch g := m.growthOf(group, topic, id); {
			case g.seen == nil:
			case g.known == 0:
				m.noteOffer(group, topic, g)
			case m.creations.claimed[claim{group, id}] == lapsed && m.isNewTo(group, topic, id):
				m.noted.put(group, topic, &notedTopic{topic: id, at: m.env.Now.Steady - offerMs - 1, lapsed: true})
			}
		}
	}
}
