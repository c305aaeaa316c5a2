package meta

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// maxTombstones is the number of deleted topics that the metadata remembers.
const maxTombstones = 4096

// WasDeleted reports whether a topic is among the most recently deleted ones. Snapshots keep that list from feature
// level 5, so a broker that missed the deletion record can still remove the topic's files.
func (i *Image) WasDeleted(topic kafkaproto.TopicID) bool {
	return slices.Contains(i.tombstones, id(topic))
}

func (i *Image) addTombstone(topic kafkaproto.TopicID) {
	if i.FeatureLevel() >= feature.Level5 {
		i.tombstones = slices.Concat(i.tombstones[max(0, len(i.tombstones)-maxTombstones+1):], []id{id(topic)})
	}
}
