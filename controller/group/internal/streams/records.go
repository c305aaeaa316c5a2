package streams

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Record types, with the names of Kafka's schemas.
const (
	recordGroup          int16 = 17 // StreamsGroupMetadata
	recordMember         int16 = 19 // StreamsGroupMemberMetadata
	recordTargetMetadata int16 = 20 // StreamsGroupTargetAssignmentMetadata
	recordTarget         int16 = 21 // StreamsGroupTargetAssignmentMember
	recordCurrent        int16 = 22 // StreamsGroupCurrentMemberAssignment
	recordTopology       int16 = 23 // StreamsGroupTopology
)

// Keys of the assignment settings in a group record.
const (
	standbysKey = "num.standby.replicas"
	tagsKey     = "rack.aware.assignment.tags"
)

// recordSet holds the record types for which the log has a value.
type recordSet uint32

func (s recordSet) has(recordType int16) bool { return s&(1<<recordType) != 0 }

func (s *recordSet) mark(recordType int16, present bool) {
	*s &^= 1 << recordType
	if present {
		*s |= 1 << recordType
	}
}

// decode reads a record value. It returns absent for a tombstone and with an error.
func decode[T any](value []byte, read func(*wire.Reader) T, absent T) (T, error) {
	if value == nil {
		return absent, nil
	}
	r := wire.ReadValue(value)
	v := read(r)
	if err := r.End("value"); err != nil {
		return absent, err
	}
	return v, nil
}

// readTags reads tag i with the function at index i, and skips other tags.
func readTags(r *wire.Reader, fields ...func(*wire.Reader)) {
	r.Tags(func(tag int, value []byte) {
		if tag < len(fields) {
			field := wire.NewFlexibleReader(value)
			fields[tag](field)
			r.Fail(field.End("tagged field"))
		}
	})
}

func writePairs(w *wire.Writer, pairs map[string]string) {
	wire.WriteArray(w, slices.Sorted(maps.Keys(pairs)), func(key string) {
		w.String(key)
		w.String(pairs[key])
		w.Tags()
	})
}

func readPairs(r *wire.Reader) map[string]string {
	pairs := map[string]string{}
	for _, pair := range readConfigs(r) {
		pairs[pair.Key] = pair.Value
	}
	return pairs
}

func readConfigs(r *wire.Reader) []kmsg.TopicInfoConfig {
	return wire.ReadArray(r, func() kmsg.TopicInfoConfig {
		pair := kmsg.TopicInfoConfig{Key: r.String(), Value: r.String()}
		readTags(r)
		return pair
	})
}

func (m groupMetadata) encode() []byte {
	w := wire.NewValue()
	w.Int32(m.epoch)
	w.Int64(m.topicsHash)
	w.Tags(
		func(w *wire.Writer) { w.Int32(m.validatedTopology) },
		func(w *wire.Writer) { writePairs(w, map[string]string{standbysKey: m.standbys, tagsKey: m.tags}) },
	)
	return w.B
}

func readGroupMetadata(r *wire.Reader) groupMetadata {
	m := groupMetadata{epoch: r.Int32(), topicsHash: r.Int64(), validatedTopology: -1}
	readTags(r, func(r *wire.Reader) { m.validatedTopology = r.Int32() }, func(r *wire.Reader) {
		settings := readPairs(r)
		m.standbys, m.tags = settings[standbysKey], settings[tagsKey]
	})
	return m
}

func (m targetMetadata) encode() []byte {
	w := wire.NewValue()
	w.Int32(m.epoch)
	w.Tags(func(w *wire.Writer) { w.Int64(m.computed) })
	return w.B
}

func readTargetMetadata(r *wire.Reader) targetMetadata {
	m := targetMetadata{epoch: r.Int32()}
	readTags(r, func(r *wire.Reader) { m.computed = r.Int64() })
	return m
}

func (p profile) encode() []byte {
	w := wire.NewValue()
	w.OptionalString(p.instance)
	w.OptionalString(p.rack)
	w.String(p.client.ID)
	w.String(p.client.Host)
	w.Int32(p.rebalanceTimeout)
	w.Int32(p.topologyEpoch)
	w.String(p.process)
	if p.endpoint == nil {
		w.Int8(-1)
	} else {
		w.Int8(1)
		w.String(p.endpoint.host)
		w.Int16(int16(p.endpoint.port))
		w.Tags()
	}
	writePairs(w, p.tags)
	w.Tags()
	return w.B
}

func readProfile(r *wire.Reader) (p profile) {
	p.instance, p.rack, p.client.ID, p.client.Host = r.OptionalString(), r.OptionalString(), r.String(), r.String()
	p.rebalanceTimeout, p.topologyEpoch, p.process = r.Int32(), r.Int32(), r.String()
	if r.Int8() >= 0 {
		p.endpoint = &endpoint{r.String(), uint16(r.Int16())}
		readTags(r)
	}
	p.tags = readPairs(r)
	readTags(r)
	return p
}

func writeTasks(w *wire.Writer, s taskSet, withEpochs bool) {
	for r, list := range s.lists() {
		wire.WriteArray(w, list, func(ids kmsg.TaskIDs) {
			w.String(ids.SubtopologyID)
			w.Int32s(ids.Partitions)
			if !withEpochs || role(r) != active {
				w.Tags()
				return
			}
			w.Tags(func(w *wire.Writer) {
				wire.WriteArray(w, ids.Partitions, func(partition int32) { w.Int32(s[task{ids.SubtopologyID, partition}].epoch) })
			})
		})
	}
}

// readTasks reads one list per role. An active task without an assignment epoch gets defaultEpoch.
func readTasks(r *wire.Reader, defaultEpoch int32) taskSet {
	s := taskSet{}
	for role := range roleCount {
		for range r.Array(3) {
			id, partitions := r.String(), r.Int32s()
			var epochs []int32
			readTags(r, func(r *wire.Reader) { epochs = r.Int32s() })
			if epochs != nil && len(epochs) != len(partitions) {
				r.Fail(fmt.Errorf("%d assignment epochs for %d tasks", len(epochs), len(partitions)))
				return nil
			}
			for i, partition := range partitions {
				g := grant{role: role}
				if role == active {
					if g.epoch = defaultEpoch; epochs != nil {
						g.epoch = epochs[i]
					}
				}
				s[task{id, partition}] = g
			}
		}
	}
	return s
}

func encodeTarget(s taskSet) []byte {
	w := wire.NewValue()
	writeTasks(w, s, false)
	w.Tags()
	return w.B
}

func readTarget(r *wire.Reader) taskSet {
	s := readTasks(r, 0)
	readTags(r)
	return s
}

func (a assignment) encode() []byte {
	w := wire.NewValue()
	w.Int32(a.epoch)
	w.Int32(a.previousEpoch)
	w.Int8(int8(a.state))
	writeTasks(w, a.tasks, true)
	writeTasks(w, a.revoking, true)
	w.Tags()
	return w.B
}

func readAssignment(r *wire.Reader) assignment {
	a := assignment{epoch: r.Int32(), previousEpoch: r.Int32(), state: memberState(r.Int8())}
	a.tasks, a.revoking = readTasks(r, a.epoch), readTasks(r, a.epoch)
	readTags(r)
	return a
}

func (t *topology) encode() []byte {
	w := wire.NewValue()
	w.Int32(t.epoch)
	wire.WriteArray(w, t.subtopologies, func(s subtopology) {
		w.String(s.SubtopologyID)
		w.Strings(s.SourceTopics)
		w.Strings(s.SourceTopicRegex)
		writeTopics(w, s.StateChangelogTopics)
		w.Strings(s.RepartitionSinkTopics)
		writeTopics(w, s.RepartitionSourceTopics)
		wire.WriteArray(w, s.CopartitionGroups, func(g copartitionGroup) {
			wire.WriteArray(w, g.SourceTopics, w.Int16)
			wire.WriteArray(w, g.SourceTopicRegex, w.Int16)
			wire.WriteArray(w, g.RepartitionSourceTopics, w.Int16)
			w.Tags()
		})
		w.Tags()
	})
	w.Tags()
	return w.B
}

func readTopology(r *wire.Reader) *topology {
	epoch := r.Int32()
	indexes := func() []int16 { return wire.ReadArray(r, r.Int16) }
	subtopologies := wire.ReadArray(r, func() subtopology {
		s := subtopology{
			SubtopologyID: r.String(), SourceTopics: r.Strings(), SourceTopicRegex: r.Strings(),
			StateChangelogTopics: readTopics(r), RepartitionSinkTopics: r.Strings(), RepartitionSourceTopics: readTopics(r),
		}
		s.CopartitionGroups = wire.ReadArray(r, func() copartitionGroup {
			g := copartitionGroup{SourceTopics: indexes(), SourceTopicRegex: indexes(), RepartitionSourceTopics: indexes()}
			readTags(r)
			return g
		})
		readTags(r)
		r.Fail(checkCopartitionGroups(&s))
		return s
	})
	readTags(r)
	return newTopology(epoch, subtopologies)
}

func writeTopics(w *wire.Writer, topics []kmsg.TopicInfo) {
	wire.WriteArray(w, topics, func(t kmsg.TopicInfo) {
		w.String(t.Topic)
		w.Int32(t.NumPartitions)
		w.Int16(t.ReplicationFactor)
		configs := map[string]string{}
		for _, c := range t.Configs {
			configs[c.Key] = c.Value
		}
		writePairs(w, configs)
		w.Tags()
	})
}

func readTopics(r *wire.Reader) []kmsg.TopicInfo {
	return wire.ReadArray(r, func() kmsg.TopicInfo {
		t := kmsg.TopicInfo{Topic: r.String(), NumPartitions: r.Int32(), ReplicationFactor: r.Int16(), Configs: readConfigs(r)}
		readTags(r)
		return t
	})
}
