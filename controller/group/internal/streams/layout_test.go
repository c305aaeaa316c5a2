package streams

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLayout(t *testing.T) {
	type names = []string
	type internal = []kmsg.TopicInfo
	joined := []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}}
	for name, c := range map[string]struct {
		subtopologies []subtopology
		create        partitionCounts
		status        int8
	}{
		"chain in reverse order": {[]subtopology{
			{SubtopologyID: "0", RepartitionSourceTopics: internal{{Topic: "y"}}, StateChangelogTopics: internal{{Topic: "log"}}},
			{SubtopologyID: "1", RepartitionSourceTopics: internal{{Topic: "x"}}, RepartitionSinkTopics: names{"y"}},
			{SubtopologyID: "2", SourceTopics: names{"two", "five"}, RepartitionSinkTopics: names{"x"}},
		}, partitionCounts{"x": 5, "y": 5, "log": 5}, statusMissingInternalTopics},
		"foreign-key join": {[]subtopology{
			{SubtopologyID: "0", SourceTopics: names{"two"}, RepartitionSourceTopics: internal{{Topic: "response"}}, RepartitionSinkTopics: names{"request"}, CopartitionGroups: joined},
			{SubtopologyID: "1", SourceTopics: names{"five"}, RepartitionSourceTopics: internal{{Topic: "request"}}, RepartitionSinkTopics: names{"response"}, CopartitionGroups: joined},
		}, partitionCounts{"request": 5, "response": 2}, statusMissingInternalTopics},
		"join of repartition topics": {[]subtopology{
			{SubtopologyID: "0", SourceTopics: names{"two"}, RepartitionSinkTopics: names{"x"}},
			{SubtopologyID: "1", SourceTopics: names{"five"}, RepartitionSinkTopics: names{"y"}},
			{SubtopologyID: "2", RepartitionSourceTopics: internal{{Topic: "x"}, {Topic: "y"}}, CopartitionGroups: []copartitionGroup{{RepartitionSourceTopics: []int16{0, 1}}}},
		}, partitionCounts{"x": 5, "y": 5}, statusMissingInternalTopics},
		"source topic as changelog": {[]subtopology{
			{SourceTopics: names{"two", "five"}, StateChangelogTopics: internal{{Topic: "two"}, {Topic: "log"}}},
		}, partitionCounts{"log": 5}, statusMissingInternalTopics},
		"fixed count that conflicts": {[]subtopology{
			{SourceTopics: names{"two"}, RepartitionSourceTopics: internal{{Topic: "x", NumPartitions: 3}}, CopartitionGroups: joined},
		}, nil, statusIncorrectlyPartitioned},
		"too many tasks": {[]subtopology{
			{RepartitionSourceTopics: internal{{Topic: "x", NumPartitions: maxTasks + 1}}},
		}, nil, statusIncorrectlyPartitioned},
		"missing source": {countingTopology(), nil, statusMissingSourceTopics},
	} {
		if err := checkTopology(c.subtopologies); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		l := newLayout(newTopology(0, c.subtopologies), &fakeTopics{partitions: map[string]int32{"two": 2, "five": 5}})
		create := partitionCounts{}
		for _, topic := range l.missing {
			create[topic.Topic] = topic.NumPartitions
		}
		if l.problem == nil || l.problem.StatusCode != c.status || !maps.Equal(create, c.create) {
			t.Errorf("%s: status %v and topics %v, want %d and %v", name, l.problem, create, c.status, c.create)
		}
	}
}
