package streams

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Limits of a topology. They bound the duration of a step and the size of an assignment record.
const (
	maxSubtopologies = 1000
	maxSubtopologyID = 64 // bytes
	maxTopicUses     = 10_000
	maxTasks         = 100_000
)

type (
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// topology describes the topics that an application reads and writes. It is immutable.
type topology struct {
	epoch         int32
	subtopologies []subtopology       // ordered by compareIDs
	inputs        map[string][]string // source and repartition source topics, by subtopology
	readers       map[string][]string // subtopologies, by input topic
}

func newTopology(epoch int32, subtopologies []subtopology) *topology {
	t := &topology{epoch, slices.Clone(subtopologies), map[string][]string{}, map[string][]string{}}
	slices.SortStableFunc(t.subtopologies, func(a, b subtopology) int { return compareIDs(a.SubtopologyID, b.SubtopologyID) })
	for _, s := range t.subtopologies {
		inputs := slices.Concat(s.SourceTopics, topicNames(s.RepartitionSourceTopics))
		slices.Sort(inputs)
		inputs = slices.Compact(inputs)
		t.inputs[s.SubtopologyID] = inputs
		for _, topic := range inputs {
			t.readers[topic] = append(t.readers[topic], s.SubtopologyID)
		}
	}
	return t
}

func topicNames(topics []kmsg.TopicInfo) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Topic
	}
	return names
}

func usedTopics(s *subtopology) []string {
	return slices.Concat(s.SourceTopics, s.RepartitionSinkTopics, topicNames(s.RepartitionSourceTopics), topicNames(s.StateChangelogTopics))
}

func invalidTopology(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.StreamsInvalidTopology, format, args...)
}

// checkTopology rejects a topology that cannot run, whichever topics exist.
func checkTopology(subtopologies []subtopology) error {
	if len(subtopologies) > maxSubtopologies {
		return invalidTopology("the topology has %d subtopologies; the limit is %d", len(subtopologies), maxSubtopologies)
	}
	seen, uses := map[string]bool{}, 0
	for i := range subtopologies {
		s := &subtopologies[i]
		uses += len(s.SourceTopics) + len(s.RepartitionSinkTopics) + len(s.RepartitionSourceTopics) + len(s.StateChangelogTopics)
		if uses > maxTopicUses {
			return invalidTopology("the topology refers to topics more than %d times", maxTopicUses)
		}
		if err := checkSubtopology(s); err != nil {
			return err
		}
		if seen[s.SubtopologyID] {
			return invalidTopology("subtopology %q is defined twice", s.SubtopologyID)
		}
		seen[s.SubtopologyID] = true
	}
	t := newTopology(0, subtopologies)
	counts := partitionCounts{}
	for _, s := range t.subtopologies {
		for _, topic := range s.SourceTopics {
			counts[topic] = 1
		}
	}
	if unsized := counts.sizeRepartitionTopics(t); len(unsized) > 0 {
		return invalidTopology("no source topic determines the partition count of repartition topics %s", summarize(unsized))
	}
	return nil
}

func checkSubtopology(s *subtopology) error {
	switch {
	case len(s.SubtopologyID) > maxSubtopologyID:
		return invalidTopology("a subtopology ID has %d bytes; the limit is %d", len(s.SubtopologyID), maxSubtopologyID)
	case len(s.SourceTopicRegex) > 0:
		return invalidRequest("streams groups do not support regular expressions for source topics")
	case len(s.SourceTopics)+len(s.RepartitionSourceTopics) == 0:
		return invalidTopology("subtopology %q has no source topic", s.SubtopologyID)
	}
	for _, topic := range usedTopics(s) {
		if meta.CheckTopicName(topic) != nil || meta.IsInternal(topic) {
			return invalidTopology("topic name %.255q is invalid or reserved for the broker", topic)
		}
	}
	for _, topic := range s.StateChangelogTopics {
		if topic.NumPartitions != 0 {
			return invalidTopology("changelog topic %s must not set a partition count", topic.Topic)
		}
	}
	for _, topic := range s.RepartitionSourceTopics {
		if topic.NumPartitions < 0 {
			return invalidTopology("repartition topic %s has a negative partition count", topic.Topic)
		}
	}
	for _, topic := range slices.Concat(s.StateChangelogTopics, s.RepartitionSourceTopics) {
		if slices.ContainsFunc(topic.Configs, func(c kmsg.TopicInfoConfig) bool { return max(len(c.Key), len(c.Value)) > wire.MaxString }) {
			return invalidTopology("a setting of topic %s is longer than %d bytes", topic.Topic, wire.MaxString)
		}
	}
	return checkCopartitionGroups(s)
}

func checkCopartitionGroups(s *subtopology) error {
	outside := func(indexes []int16, n int) bool {
		return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
	}
	for _, g := range s.CopartitionGroups {
		if outside(g.SourceTopics, len(s.SourceTopics)) || outside(g.SourceTopicRegex, len(s.SourceTopicRegex)) ||
			outside(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return invalidTopology("a copartition group of subtopology %q has a topic index out of range", s.SubtopologyID)
		}
	}
	return nil
}
