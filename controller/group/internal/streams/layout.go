package streams

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

type status = kmsg.StreamsGroupHeartbeatResponseStatus

// Status codes of a heartbeat response.
const (
	statusStaleTopology int8 = iota
	statusMissingSourceTopics
	statusIncorrectlyPartitioned
	statusMissingInternalTopics
	statusShutdown
	statusAssignmentDelayed
	statusMissingClientTags
)

func newStatus(code int8, format string, args ...any) *status {
	return &status{StatusCode: code, StatusDetail: fmt.Sprintf(format, args...)}
}

// summarize lists the first few distinct names.
func summarize(names []string) string {
	const shown = 5
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// layout is a topology resolved against one version of the cluster's topics. It is immutable.
type layout struct {
	version int64
	hash    int64   // of the ID and partition count of each topic in use
	problem *status // why no task can be assigned, or nil
	// The remaining fields are empty if source topics are missing or topics are incorrectly partitioned.
	partitions partitionCounts
	taskCounts map[string]int32 // by subtopology
	missing    []kmsg.TopicInfo // internal topics to create
}

func newLayout(t *topology, topics shard.Topics) *layout {
	l := &layout{version: topics.Version(), hash: hashTopics(t, topics)}
	counts := partitionCounts{}
	if l.problem = counts.readSources(t, topics); l.problem != nil {
		return l
	}
	counts.sizeRepartitionTopics(t)
	taskCounts, total := map[string]int32{}, int64(0)
	for i := range t.subtopologies {
		s := &t.subtopologies[i]
		for _, g := range s.CopartitionGroups {
			if l.problem = counts.copartition(s, g); l.problem != nil {
				return l
			}
		}
	}
	for _, s := range t.subtopologies {
		n := counts.widest(t.inputs[s.SubtopologyID])
		taskCounts[s.SubtopologyID] = n
		total += int64(n)
		for _, changelog := range s.StateChangelogTopics {
			if t.readers[changelog.Topic] == nil { // a table may use its source topic as its changelog
				counts[changelog.Topic] = max(counts[changelog.Topic], n)
			}
		}
	}
	if total > maxTasks {
		l.problem = newStatus(statusIncorrectlyPartitioned, "The topology has %d tasks; the limit is %d.", total, maxTasks)
		return l
	}
	if l.missing, l.problem = counts.missingInternalTopics(t, topics); l.problem != nil {
		return l
	}
	l.partitions, l.taskCounts = counts, taskCounts
	if len(l.missing) > 0 {
		l.problem = newStatus(statusMissingInternalTopics, "Internal topics are missing: %s", summarize(topicNames(l.missing)))
	}
	return l
}

func hashTopics(t *topology, topics shard.Topics) int64 {
	var w wire.Writer
	for i := range t.subtopologies {
		for _, name := range usedTopics(&t.subtopologies[i]) {
			id, partitions, _ := topics.Topic(name)
			w.UUID(id)
			w.Int32(partitions)
		}
	}
	return int64(xxhash.Sum64(w.B))
}

// tasks returns the tasks to assign, in ascending order.
func (l *layout) tasks(t *topology) (stateful, stateless []task) {
	if l.problem != nil {
		return nil, nil
	}
	for _, s := range t.subtopologies {
		for partition := range l.taskCounts[s.SubtopologyID] {
			if len(s.StateChangelogTopics) > 0 {
				stateful = append(stateful, task{s.SubtopologyID, partition})
			} else {
				stateless = append(stateless, task{s.SubtopologyID, partition})
			}
		}
	}
	return stateful, stateless
}

func (l *layout) hasTask(t task) bool {
	return t.partition >= 0 && t.partition < l.taskCounts[t.subtopology]
}

// partitionCounts holds the actual count of each source topic and the required count of each internal topic.
type partitionCounts map[string]int32

func (c partitionCounts) widest(names []string) (n int32) {
	for _, name := range names {
		n = max(n, c[name])
	}
	return n
}

func (c partitionCounts) readSources(t *topology, topics shard.Topics) *status {
	var missing []string
	for _, s := range t.subtopologies {
		for _, name := range s.SourceTopics {
			var exists bool
			if _, c[name], exists = topics.Topic(name); !exists {
				missing = append(missing, name)
			}
		}
	}
	if len(missing) > 0 {
		return newStatus(statusMissingSourceTopics, "Source topics %s are missing.", summarize(missing))
	}
	return nil
}

// sizeRepartitionTopics gives each repartition topic without a fixed count the width of its widest writer. It uses
// the writer's inputs that are sized so far, because foreign-key joins form cycles. It returns the topics left unsized.
func (c partitionCounts) sizeRepartitionTopics(t *topology) (unsized []string) {
	writers, widths := map[string][]string{}, partitionCounts{}
	for _, s := range t.subtopologies {
		for _, topic := range s.RepartitionSinkTopics {
			writers[topic] = append(writers[topic], s.SubtopologyID)
		}
		for _, topic := range s.RepartitionSourceTopics {
			if topic.NumPartitions > 0 {
				c[topic.Topic] = topic.NumPartitions
			} else if _, listed := c[topic.Topic]; !listed {
				c[topic.Topic] = 0
				unsized = append(unsized, topic.Topic)
			}
		}
	}
	for id, inputs := range t.inputs {
		widths[id] = c.widest(inputs)
	}
	for {
		var rest []string
		for _, topic := range unsized {
			if c[topic] == 0 {
				c[topic] = widths.widest(writers[topic])
			}
			if c[topic] == 0 {
				rest = append(rest, topic)
			}
			for _, id := range t.readers[topic] {
				widths[id] = max(widths[id], c[topic])
			}
		}
		if len(rest) == len(unsized) {
			return rest
		}
		unsized = rest
	}
}

// copartition gives all topics of a group the same count. Only repartition topics without a fixed count can adapt.
func (c partitionCounts) copartition(s *subtopology, g copartitionGroup) *status {
	var fixed, flexible []string
	for _, i := range g.SourceTopics {
		fixed = append(fixed, s.SourceTopics[i])
	}
	for _, i := range g.RepartitionSourceTopics {
		if topic := s.RepartitionSourceTopics[i]; topic.NumPartitions > 0 {
			fixed = append(fixed, topic.Topic)
		} else {
			flexible = append(flexible, topic.Topic)
		}
	}
	n := c.widest(flexible)
	for _, topic := range fixed {
		if n = c[fixed[0]]; c[topic] != n {
			return newStatus(statusIncorrectlyPartitioned, "Topics %s and %s must be copartitioned, but have %d and %d partitions.",
				fixed[0], topic, n, c[topic])
		}
	}
	for _, topic := range flexible {
		c[topic] = n
	}
	return nil
}

func (c partitionCounts) missingInternalTopics(t *topology, topics shard.Topics) ([]kmsg.TopicInfo, *status) {
	var missing []kmsg.TopicInfo
	listed := map[string]bool{}
	for _, s := range t.subtopologies {
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			topic.NumPartitions = c[topic.Topic]
			_, actual, exists := topics.Topic(topic.Topic)
			if exists && actual != topic.NumPartitions {
				return nil, newStatus(statusIncorrectlyPartitioned, "Internal topic %s has %d partitions, but the topology needs %d.",
					topic.Topic, actual, topic.NumPartitions)
			}
			if !exists && !listed[topic.Topic] {
				listed[topic.Topic] = true
				missing = append(missing, topic)
			}
		}
	}
	return missing, nil
}
