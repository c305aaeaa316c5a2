package meta

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

const (
	// MirrorProducerIDs is the lowest producer id that a cluster allocates once it has had a mirror. No other cluster
	// reaches it by counting.
	MirrorProducerIDs kafkaproto.ProducerID = 1 << 40
	// mirrorProducerSpread is the range above it in which the next id is drawn, because the source may have had a mirror too.
	// It ends below the ids that UnusedProducerID derives from the time.
	mirrorProducerSpread = 1 << 49
)

// avoidSourceProducerIDs moves the next producer id out of the source's range. A producer of the source may follow its
// bootstrap name here, and a partition would drop its batches as duplicates of a local producer with the same id.
func (e *execution) avoidSourceProducerIDs() error {
	if e.image.nextProducer >= MirrorProducerIDs {
		return nil
	}
	next, err := e.drawProducerID(MirrorProducerIDs, mirrorProducerSpread)
	if err == nil {
		e.emit(producerIDsRecord{Broker: e.env.Node, Next: next})
	}
	return err
}

// recordSourceIDs stores the source's topic ids in the settings of the topics that a promotion unlinks. A view has no
// settings of its own, so its id goes to the topic that it shows.
func (e *execution) recordSourceIDs(links []*MirroredTopic, ends map[string][]int64) {
	if e.image.FeatureLevel() < feature.Level6 {
		return
	}
	var changed []*Topic
	lists := make(map[*Topic]string)
	for _, link := range links {
		t := e.image.Topic(link.Name)
		if t == nil || link.SourceID == (kafkaproto.TopicID{}).String() {
			continue
		}
		t = e.image.Source(t)
		if _, seen := lists[t]; !seen {
			changed, lists[t] = append(changed, t), t.Config[mirrors.SourceIDsKey]
		}
		lists[t] = mirrors.AddSourceID(lists[t], link.SourceID, ends[t.Name])
	}
	for _, t := range changed {
		e.emit(topicConfigRecord{ID: id(t.ID), Version: t.Version + 1, Set: map[string]string{mirrors.SourceIDsKey: lists[t]}})
	}
}

// MirroredGroupSettings returns the sorted names of a group's overrides that a mirror set and no client has changed since.
func (i *Image) MirroredGroupSettings(group string) []string {
	if g, ok := treeGet(i.groups.byID, group); ok {
		return g.mirrored
	}
	return nil
}

// mirroredAfter returns the value of MirroredGroupSettings after a change that leaves the overrides next.
func (e *execution) mirroredAfter(r AlterResource, next map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(next)) {
		touched := slices.ContainsFunc(r.Ops, func(op AlterOp) bool { return op.Name == name })
		if touched && r.Mirrored || !touched && slices.Contains(e.image.MirroredGroupSettings(r.Name), name) {
			names = append(names, name)
		}
	}
	return names
}
