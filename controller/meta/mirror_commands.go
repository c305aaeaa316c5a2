package meta

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// maxMirrors limits the mirrors of a cluster.
const maxMirrors = 32

// ChangeMirror replaces or deletes the mirror that has Mirror.Version, or creates one if that is 0.
type ChangeMirror struct {
	Mirror Mirror
	Delete bool
	// Restart clears the stopped partitions.
	Restart bool
	// MayMissTombstones names the topics for which a restart sets MirroredTopic.MayMissTombstones.
	MayMissTombstones []string `level:"6"`
	// Ends has, for a forced promotion, the offset of each topic's partitions from which records may be missing.
	Ends map[string][]int64 `level:"6"`
}

// SyncMirror applies what a broker has read from the source, unless the mirror is no longer at Version. It replaces the
// facts if Facts is set, stops partitions of Topic if Stop is set, stores Checkpoints or Begun if either is set, and
// otherwise creates or updates Topic.
type SyncMirror struct {
	Mirror  string
	Version int64
	Facts   *MirrorFacts

	Topic string
	// LocalID and LocalVersion identify the local topic as the broker saw it. They are zero for a new topic.
	LocalID      kafkaproto.TopicID
	LocalVersion int64
	Stop         map[string]string
	Checkpoints  map[string]MirrorCheckpoint
	Begun        []int32
	SourceID     kafkaproto.TopicID
	Partitions   int32
	Config       map[string]string
	// Replication is the source's replication factor. A new topic gets at least that, if there are enough brokers.
	Replication int16
	// Author is the mirror's owner, if ACLs are enforced.
	Author *Author `level:"6"`
}

// MirrorChanged is the result of ChangeMirror and SyncMirror.
type MirrorChanged struct{ Version int64 }

func (ChangeMirror) command() {}
func (SyncMirror) command()   {}
func (MirrorChanged) result() {}

func (e *execution) mirrorAt(name string, version int64) (*Mirror, error) {
	if m := e.image.Mirror(name); m != nil && m.Version == version {
		return m, nil
	}
	return nil, kafkaproto.Faultf(kerr.InvalidUpdateVersion, "another request changed mirror %s; check its status and try again", name)
}

func (e *execution) changeMirror(c ChangeMirror) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level5, "Mirroring"); err != nil {
		return nil, err
	}
	m := c.Mirror
	if err := m.check(); err != nil {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	}
	switch {
	case m.Version != 0 || c.Delete:
		old, err := e.mirrorAt(m.Name, m.Version)
		if err != nil {
			return nil, err
		}
		m.Facts = old.Facts
	case e.image.Mirror(m.Name) != nil:
		return nil, kafkaproto.Faultf(kerr.DuplicateResource, "mirror %s already exists", m.Name)
	case treeLen(e.image.mirrors.byName) >= maxMirrors:
		return nil, kafkaproto.Faultf(kerr.PolicyViolation, "the cluster has reached its limit of %d mirrors", maxMirrors)
	}
	links := e.image.MirroredBy(m.Name)
	if c.Delete {
		if len(links) > 0 {
			return nil, kafkaproto.Faultf(kerr.PolicyViolation, "mirror %s has topics; promote it first", m.Name)
		}
		e.emit(removeMirrorRecord{m.Name})
		return MirrorChanged{}, nil
	}
	for _, link := range links {
		accepted := slices.Contains(c.MayMissTombstones, link.Name)
		if restarted := *link; c.Restart && (len(link.Stopped) > 0 || accepted) {
			restarted.Stopped, restarted.MayMissTombstones = nil, link.MayMissTombstones || accepted
			e.emit(mirroredTopicRecord{restarted})
		}
	}
	if err := e.avoidSourceProducerIDs(); err != nil {
		return nil, err
	}
	if m.Version = e.image.version + 1; m.State == mirrors.Promoted {
		if old := e.image.Mirror(m.Name); len(links) > 0 && old.State == mirrors.Promoting { // forced: the source may have later settings
			for _, r := range e.image.UnconfirmedRecords() {
				e.emit(r)
			}
		}
		e.recordSourceIDs(links, c.Ends)
		if err := e.promoteSchemas(links, c.Ends != nil); err != nil {
			return nil, err
		}
		m.Source, m.Facts = mirrors.Source{Brokers: m.Source.Brokers}, MirrorFacts{}
	}
	e.emit(mirrorRecord{m})
	return MirrorChanged{m.Version}, nil
}

func (e *execution) syncMirror(c SyncMirror) (Result, error) {
	m, err := e.mirrorAt(c.Mirror, c.Version)
	t, link := e.image.Topic(c.Topic), e.image.Mirrored(c.Topic)
	switch {
	case err != nil:
	case m.State == mirrors.Promoted:
		err = kafkaproto.Faultf(kerr.PolicyViolation, "mirror %s was promoted", m.Name)
	case c.Facts != nil:
		next := *m
		next.Facts = *c.Facts
		e.emit(mirrorRecord{next})
		err = e.avoidSourceProducerIDs()
	case t == nil && c.LocalID.IsZero():
		err = e.createMirrored(c)
	case t == nil || t.ID != c.LocalID || link == nil || link.Mirror != m.Name ||
		c.Stop == nil && c.Checkpoints == nil && c.Begun == nil && t.Version != c.LocalVersion:
		err = kafkaproto.Faultf(kerr.InvalidUpdateVersion, "another request changed topic %s", c.Topic)
	case c.Stop != nil:
		next := *link
		next.Stopped = changed(link.Stopped, c.Stop, nil)
		e.emit(mirroredTopicRecord{next})
	case c.Checkpoints != nil:
		next := *link
		next.Checkpoints = make(map[string]MirrorCheckpoint)
		maps.Copy(next.Checkpoints, link.Checkpoints)
		maps.Copy(next.Checkpoints, c.Checkpoints)
		e.emit(mirroredTopicRecord{next})
	case c.Begun != nil:
		next := *link
		next.Begun = slices.Compact(slices.Sorted(slices.Values(slices.Concat(link.Begun, c.Begun))))
		e.emit(mirroredTopicRecord{next})
	default:
		err = e.updateMirrored(c, t, *link)
	}
	return MirrorChanged{c.Version}, err
}

func (e *execution) createMirrored(c SyncMirror) error {
	if IsInternal(c.Topic) {
		return kafkaproto.Faultf(kerr.InvalidTopicException, "topic %s is internal", c.Topic)
	}
	t, names := NewTopic{Name: c.Topic, Partitions: c.Partitions, Replication: -1, Author: c.Author}, slices.Sorted(maps.Keys(c.Config))
	for _, name := range names {
		t.Config = append(t.Config, ConfigValue{name, new(c.Config[name])})
	}
	if isView(c.Config) {
		t.Partitions = -1
	} else if replicas := min(int(c.Replication), len(e.image.Brokers())); replicas > e.image.DefaultReplication(e.env.Static) {
		t.Replication = int16(replicas)
	}
	e.emit(mirroredTopicRecord{MirroredTopic{Name: c.Topic, Mirror: c.Mirror, SourceID: c.SourceID.String(), Copied: names}})
	e.mirrors = true
	res, err := e.createTopics(CreateTopics{Topics: []NewTopic{t}, Internal: t.Name == SchemasTopic, IgnoreLimits: true})
	if err != nil {
		return err
	}
	return res.(CreateTopicsResult).Topics[0].Err
}

// compactionSettings decide which records the cleaner removes. It runs on a mirrored topic too, unlike retention.
var compactionSettings = []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms"}

// checkMirroredSettings rejects a client's change that the mirror would revert, or that would remove records which the
// source still has.
func (e *execution) checkMirroredSettings(r AlterResource, record Record) error {
	change, isTopic := record.(topicConfigRecord)
	link := e.image.Mirrored(r.Name)
	if !isTopic || link == nil {
		return nil
	}
	for _, name := range slices.Concat(compactionSettings, link.Copied) {
		if _, set := change.Set[name]; set || slices.Contains(change.Delete, name) {
			return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is mirrored: change %s on its source, or after the promotion.", r.Name, name)
		}
	}
	return nil
}

// updateMirrored adds partitions if the topic has too few, and otherwise changes its settings.
func (e *execution) updateMirrored(c SyncMirror, t *Topic, link MirroredTopic) error {
	if !t.IsView() && int(c.Partitions) > len(t.Partitions) {
		record, err := e.grow(GrowTopic{Name: t.Name, Count: c.Partitions}, new(int))
		e.emit(record)
		return err
	}
	change := AlterResource{Type: ResourceTopic, Name: t.Name, Author: c.Author}
	for _, name := range link.Copied {
		if _, kept := c.Config[name]; !kept {
			change.Ops = append(change.Ops, AlterOp{Name: name, Op: OpDelete})
		}
	}
	link.Copied = slices.Sorted(maps.Keys(c.Config))
	for _, name := range link.Copied {
		change.Ops = append(change.Ops, AlterOp{Name: name, Op: OpSet, Value: new(c.Config[name])})
	}
	record, err := e.alter(change, false)
	if record != nil {
		e.emit(record)
	}
	e.emit(mirroredTopicRecord{link})
	return err
}
