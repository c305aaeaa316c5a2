package unclean

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
)

// A topic that has lost its partition.metadata files and its place in the metadata is adopted under a new id. The
// write-ahead log and the bucket know only the former id, so a new one would leave their records behind.

// identifyKept finds the topics to which the remaining entries of the write-ahead log belong, and attaches them.
func (d *Directory) identifyKept(s *store.Store) error {
	nameless := maps.Clone(d.Survey.Unidentified)
	delete(nameless, meta.ClusterMetadata)
	for t := range d.image.Topics() {
		delete(nameless, t.Name)
	}
	if len(nameless) == 0 {
		return nil
	}

	kept, err := s.KeptWithoutLog()
	if err != nil {
		return err
	}
	for _, l := range s.Logs() { // Another directory of the topic may still have its id.
		for id := range kept {
			if l.ID().Topic == id.Topic {
				kept[id] = []string{l.TP().Topic}
			}
		}
	}
	if len(nameless) == 1 && len(d.forgottenIDs(s)) == 1 && !s.JournalLost() { // The journal has the id of every log.
		for id, topics := range kept {
			if len(topics) == 0 {
				kept[id] = slices.Collect(maps.Keys(nameless))
			}
		}
	}

	names := uniqueNames(kept)
	d.Survey.FormerIDs = make(map[string]kafkaproto.TopicID)
	for id := range kept {
		name := names[id.Topic]
		if _, found := nameless[name]; found {
			d.Survey.FormerIDs[name] = id.Topic
			d.names[id] = kafkaproto.TopicPartition{Topic: name, Partition: id.Partition}
		} else if name == "" {
			d.Survey.Unmatched = append(d.Survey.Unmatched, id)
		}
	}
	slices.SortFunc(d.Survey.Unmatched, func(a, b kafkaproto.PartitionID) int { return strings.Compare(a.String(), b.String()) })
	return d.attachKeptEntries(s)
}

// forgottenIDs returns the topics that the store knows and the metadata does not.
func (d *Directory) forgottenIDs(s *store.Store) map[kafkaproto.TopicID]bool {
	metadata, _ := quorum.MetadataPartition()
	ids := make(map[kafkaproto.TopicID]bool)
	for _, id := range s.Partitions() {
		if id != metadata && d.image.TopicByID(id.Topic) == nil {
			ids[id.Topic] = true
		}
	}
	return ids
}

// uniqueNames returns the name of each topic id that matches only one name, which no other id matches.
func uniqueNames(matches map[kafkaproto.PartitionID][]string) map[kafkaproto.TopicID]string {
	names, ids := make(map[kafkaproto.TopicID]string), make(map[string]kafkaproto.TopicID)
	ambiguous := make(map[kafkaproto.TopicID]bool)
	for id, topics := range matches {
		for _, name := range topics {
			if other, seen := names[id.Topic]; seen && other != name {
				ambiguous[id.Topic] = true
			}
			if other, seen := ids[name]; seen && other != id.Topic {
				ambiguous[id.Topic], ambiguous[other] = true, true
			}
			names[id.Topic], ids[name] = name, id.Topic
		}
	}

	maps.DeleteFunc(names, func(id kafkaproto.TopicID, _ string) bool { return ambiguous[id] })
	return names
}

// derivesID reports whether a topic would be adopted under a new id.
func (p *Plan) derivesID(t *forgottenTopic) bool { return t.id == p.derivedID(t.name) }

// losesObjects reports whether a topic has a pointer to objects that its new id could not reach.
func (p *Plan) losesObjects(t *forgottenTopic) bool {
	copies := slices.Concat(slices.Collect(maps.Values(t.copies))...)
	return slices.ContainsFunc(copies, func(c *candidate) bool { return c.Remote.State != bucket.Off }) && p.derivesID(t)
}

// checkUnmatched rejects an adoption under a new id while the write-ahead log has records that may be the topic's.
func (p *Plan) checkUnmatched(topics []*forgottenTopic) error {
	for _, broker := range slices.Sorted(maps.Keys(p.surveys)) {
		s := p.surveys[broker]
		for _, id := range s.Unmatched {
			var owners []string
			for _, t := range topics {
				if t.wanted && id.Partition < t.count && !p.deleted[id.Topic] && p.derivesID(t) && !p.losesObjects(t) {
					owners = append(owners, t.name)
				}
			}
			if len(owners) > 0 {
				return fmt.Errorf("--adopt: the write-ahead log of broker %d has the newest records of partition %d of a topic with "+
					"the id %s, which may be one of %.300s; copy the data directory, write the lines \"version: 0\" and "+
					"\"topic_id: %[3]s\" to TOPIC-%[2]d/%[5]s, and repeat the command; if the topic is unknown, create a "+
					"directory with a new name for that file", broker, id.Partition, id.Topic, strings.Join(owners, ", "), segment.MetadataFile)
			}
		}
	}
	return nil
}
