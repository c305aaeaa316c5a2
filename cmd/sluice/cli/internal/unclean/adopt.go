package unclean

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
)

// forgottenTopic has logs of partitions that the metadata does not know.
type forgottenTopic struct {
	id   kafkaproto.TopicID
	name string
	// known is the number of partitions that the metadata knows, and count the number that the logs show.
	known, count int32
	copies       map[int32][]*candidate
	// wanted means that the operator has asked to adopt the topic, as adoptAs.
	wanted  bool
	adoptAs string
}

// adoption is a change of the metadata that adds partitions.
type adoption struct {
	id      kafkaproto.TopicID
	name    string
	brokers [][]kafkaproto.NodeID
}

func (p *Plan) adopts(topic kafkaproto.TopicID) bool {
	return slices.ContainsFunc(p.adopted, func(a adoption) bool { return a.id == topic })
}

// deletedTopics collects the deletions that the surveys record. It ignores a metadata log that a later leader has replaced.
func (p *Plan) deletedTopics() map[kafkaproto.TopicID]bool {
	var logs []*candidate
	for _, broker := range slices.Sorted(maps.Keys(p.surveys)) {
		logs = append(logs, &candidate{Copy: p.surveys[broker].metadata(), broker: broker})
	}
	rank(logs)
	deleted := make(map[kafkaproto.TopicID]bool)
	for _, c := range logs {
		if c.valid == noLimit || c.broker == p.newest.Broker {
			for _, id := range p.surveys[c.broker].Deleted {
				deleted[id] = true
			}
		}
	}
	return deleted
}

// forgottenTopics finds the logs of unknown partitions, sorted by topic, and marks the topics that the operator has named.
func (p *Plan) forgottenTopics(byName map[string]kafkaproto.TopicID) ([]*forgottenTopic, error) {
	known, taken := make(map[kafkaproto.TopicID]int32), make(map[string]bool)
	for _, a := range p.newest.Assignments {
		known[a.ID.Topic]++
		taken[a.Topic] = !p.deleted[a.ID.Topic]
	}
	metadata, _ := quorum.MetadataPartition()
	found := make(map[kafkaproto.TopicID]*forgottenTopic)
	for _, broker := range slices.Sorted(maps.Keys(p.surveys)) {
		s := p.surveys[broker]
		for _, c := range slices.Concat(slices.Collect(maps.Values(s.Copies)), s.Others) {
			id := cmp.Or(c.ID.Topic, byName[c.Directory])
			if id.IsZero() || c.ID == metadata || c.Directory == "" || strings.HasSuffix(c.Directory, lostSuffix) && !c.Interrupted ||
				c.ID.Partition < known[id] || c.ID.Partition >= known[id]+meta.MaxPartitionsPerCommand || p.deleted[id] {
				continue
			}
			t := cmp.Or(found[id], &forgottenTopic{id: id, known: known[id], copies: make(map[int32][]*candidate)})
			t.name = max(t.name, c.Topic) // the name of a directory that is set aside may be shortened
			found[id], t.count = t, max(t.count, c.ID.Partition+1)
			if byName[c.Directory] == id {
				t.count = max(t.count, p.highestUnidentified(c.Topic)+1)
			}
			t.copies[c.ID.Partition] = append(t.copies[c.ID.Partition], &candidate{Copy: c, broker: broker})
		}
	}
	for _, a := range p.newest.Assignments {
		if t := found[a.ID.Topic]; t != nil {
			t.name = a.Topic
		}
	}
	topics := slices.SortedFunc(maps.Values(found), func(a, b *forgottenTopic) int {
		return cmp.Or(strings.Compare(a.name, b.name), strings.Compare(a.id.String(), b.id.String()))
	})
	if err := p.markWanted(topics, taken); err != nil {
		return nil, err
	}
	return topics, p.checkUnmatched(topics)
}

// idsByName gives a topic id to each directory that has lost its partition.metadata, unless the metadata knows its topic's
// name. That is the id of the topic's other directories or of its entries in a write-ahead log, or else derivedID.
func (p *Plan) idsByName() map[string]kafkaproto.TopicID {
	known := map[string]bool{meta.ClusterMetadata: true}
	for _, a := range p.newest.Assignments {
		known[a.Topic] = true
	}

	var nameless []salvage.Copy
	ofTopic := make(map[string]kafkaproto.TopicID)
	for _, s := range p.surveys {
		for _, c := range slices.Concat(slices.Collect(maps.Values(s.Copies)), s.Others) {
			isInPlace := c.Directory == kafkaproto.TopicPartition{Topic: c.Topic, Partition: c.ID.Partition}.String()
			switch {
			case !isInPlace || known[c.Topic]:
			case c.ID.Topic.IsZero():
				nameless = append(nameless, c)
			case c.ID.Topic.String() > ofTopic[c.Topic].String() || ofTopic[c.Topic].IsZero():
				ofTopic[c.Topic] = c.ID.Topic
			}
		}
	}

	ids := make(map[string]kafkaproto.TopicID)
	for _, c := range nameless {
		id := ofTopic[c.Topic]
		for _, broker := range slices.Sorted(maps.Keys(p.surveys)) {
			id = cmp.Or(id, p.surveys[broker].FormerIDs[c.Topic])
		}
		ids[c.Directory] = cmp.Or(id, p.derivedID(c.Topic))
	}
	return ids
}

// derivedID is a new topic id that every machine derives alike from the surveys.
func (p *Plan) derivedID(topic string) kafkaproto.TopicID {
	seed := sha256.Sum256(fmt.Append(nil, p.newest.Cluster, " ", p.newest.metadata().End, " ", topic))
	id, _ := kafkaproto.NewTopicID(rand.NewChaCha8(seed)) // That source never fails.
	return id
}

func (p *Plan) highestUnidentified(topic string) (highest int32) {
	for _, s := range p.surveys {
		highest = max(highest, s.Unidentified[topic])
	}
	return min(highest, meta.MaxPartitionsPerCommand-1)
}

// markWanted interprets Facts.Adopt. taken holds the names of the known topics.
func (p *Plan) markWanted(topics []*forgottenTopic, taken map[string]bool) error {
	for _, request := range p.facts.Adopt {
		key, newName, _ := strings.Cut(request, "=")
		exists := taken[cmp.Or(newName, key)]
		matched := request == "*" || exists && p.newest.metadata().Interrupted // that run may have adopted it
		for _, t := range topics {
			if request == "*" || key == t.name || key == t.id.String() {
				t.wanted, t.adoptAs, matched = true, cmp.Or(newName, t.adoptAs, t.name), true
			}
		}
		if !matched && exists {
			return fmt.Errorf("--adopt: no forgotten topic %.300q has logs here, and the topic %s exists; if an earlier run has "+
				"adopted it, repeat the command without it", key, cmp.Or(newName, key))
		}
		if !matched {
			return fmt.Errorf("--adopt: no forgotten topic %.300q has logs here; --dry-run without --adopt lists them", key)
		}
	}
	for _, t := range topics {
		if !t.wanted || t.known > 0 {
			continue
		}
		if err := meta.CheckTopicName(t.adoptAs); err != nil || t.adoptAs == meta.ClusterMetadata {
			return fmt.Errorf("--adopt: %.300q is not a valid topic name", t.adoptAs)
		}
		for name, used := range taken {
			if used && strings.ReplaceAll(name, ".", "_") == strings.ReplaceAll(t.adoptAs, ".", "_") {
				return fmt.Errorf("--adopt: another topic is called %s; give this one a new name with --adopt %s=NEWNAME", name, t.id)
			}
		}
		taken[t.adoptAs] = true
	}
	return nil
}

// planForgotten adds a step for each forgotten partition. If the metadata is recovered, the partitions of a known topic are
// adopted without a request, because their settings are known.
func (p *Plan) planForgotten(topics []*forgottenTopic, forced bool) {
	for _, t := range topics {
		if !t.wanted && (!forced || t.known == 0) || p.losesObjects(t) {
			p.listForgotten(t)
			continue
		}
		added := adoption{id: t.id, name: t.adoptAs}
		if t.known > 0 {
			added.name = t.name
		}
		for n := t.known; n < t.count; n++ {
			var brokers []kafkaproto.NodeID
			for _, c := range t.copies[n] {
				if p.newest.isBroker(c.broker) {
					brokers = append(brokers, c.broker)
				}
			}
			if brokers = slices.Compact(brokers); len(brokers) == 0 {
				brokers = append(brokers, p.newest.someBroker())
			}
			added.brokers = append(added.brokers, brokers)
		}
		p.adopted = append(p.adopted, added)
		for i, brokers := range added.brokers {
			a := assignment{ID: kafkaproto.PartitionID{Topic: t.id, Partition: t.known + int32(i)}, Topic: added.name}
			a.State = meta.Partition{NextReplica: uint64(len(brokers)) + 1, Version: 1}
			for n, broker := range brokers {
				a.State.Replicas = append(a.State.Replicas, meta.Replica{ID: uint64(n) + 1, Node: broker})
			}
			s := p.step(a)
			s.Forgotten, s.Note = true, strings.TrimSuffix("adopted; "+s.Note, "; ")
			p.Steps = append(p.Steps, s)
		}
	}
}

func (p *Plan) listForgotten(t *forgottenTopic) {
	losesObjects := p.losesObjects(t)
	for _, n := range slices.Sorted(maps.Keys(t.copies)) {
		s := Step{
			Partition: kafkaproto.TopicPartition{Topic: t.name, Partition: n}.String(), Broker: -1, Deferred: true, Forgotten: true,
			Note: fmt.Sprintf("not in the metadata (topic id %s); --adopt %s restores it", t.id, t.name),
		}
		if losesObjects {
			s.Deferred = !t.wanted
			s.Note = "it is in object storage under a topic id that is lost; restore its partition.metadata, or use sluice cluster restore"
		}
		for _, c := range t.copies[n] {
			var offsets []salvage.Range
			for _, r := range c.Runs {
				offsets = append(offsets, nonEmpty(r.Within(c.KnownStart, noLimit))...)
			}
			s.SetAside = append(s.SetAside, SetAside{Broker: c.broker, Directory: c.Directory, Offsets: offsets})
		}
		p.Steps = append(p.Steps, s)
	}
}
