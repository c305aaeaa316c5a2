package meta

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Snapshot gives the records that make this image out of an empty one, in a fixed order.
func (i *Image) Snapshot() []Record {
	records := make([]Record, 0, i.TopicCount()+len(i.nodes)+len(i.features)+4)
	if i.clusterID != "" {
		records = append(records, clusterRecord{ClusterID: i.clusterID})
	}
	for _, f := range i.allFeatures {
		records = append(records, featureRecord{f})
	}
	for _, n := range i.nodes {
		records = append(records, nodeRecord{*n})
	}
	records = i.appendACLRecords(records)
	for _, d := range i.departed {
		records = append(records, unregisterRecord{ID: d.id, Directory: d.directory})
	}
	for _, name := range slices.Sorted(maps.Keys(i.brokers)) {
		c := i.brokers[name]
		records = append(records, brokerConfigRecord{
			Broker: name, Version: c.version, Set: c.values, FollowAuthor: c.followAuthor, Removal: c.removal,
		})
	}
	for g := range treeAll(i.groups.byID) {
		records = append(records, groupConfigRecord{
			Group: g.id, Config: g.values, DeadLetterAuthor: g.deadLetterAuthor, FilterAuthor: g.filterAuthor, Mirrored: g.mirrored,
			ExactFilter: g.exactFilter, User: g.user,
		})
	}
	for rule := range i.Quotas() {
		records = append(records, quotaRecord{Entity: rule.Entity, Values: rule.Limits.Values()})
	}
	for _, l := range i.limits.All() {
		records = append(records, limitRecord{Prefix: l.Prefix, Values: l.Values})
	}
	for subscription := range treeAll(i.clientMetrics) {
		records = append(records, subscription)
	}
	for t := range i.Topics() {
		if t.IsView() {
			continue // behind their sources
		}
		records = append(records, topicRecord{
			Name: t.Name, ID: id(t.ID), Version: t.Version, Partitions: t.Partitions, Config: t.Config,
			AutoFailover: t.autoFailover, Author: t.author, User: t.user, Provisional: t.provisional, ProducersFrom: t.producersFrom,
			Removal: t.removal, Creation: t.creation,
		})
	}
	for _, v := range i.views {
		t := i.TopicByID(v)
		records = append(records, viewRecord{
			Name: t.Name, ID: id(t.ID), Version: t.Version, Source: id(t.ViewOf), Config: t.Config, Author: t.author, User: t.user,
		})
	}
	records = i.remote.appendSnapshot(records)
	records = i.backups.appendSnapshot(records)
	records = i.topicRestores.appendSnapshot(records)
	records = i.mirrors.appendSnapshot(records)
	records = i.Schemas().appendSnapshot(records)
	records = i.credentials.appendSnapshot(records)
	if i.nextProducer > 0 {
		records = append(records, producerIDsRecord{Broker: -1, Next: i.nextProducer})
	}
	return append(records, imageRecord{
		Version: i.version, FeaturesEpoch: i.featuresEpoch, NextNode: i.nextNode, Deleted: i.tombstones,
	})
}

// Load makes the image that Snapshot gave the records of.
func Load(records []Record) (*Image, error) {
	if len(records) == 0 {
		return nil, kafkaproto.Corruptf("a metadata snapshot without records")
	}
	if _, ok := records[len(records)-1].(imageRecord); !ok {
		return nil, kafkaproto.Corruptf("a metadata snapshot without its last record")
	}
	return loadImage(records)
}
