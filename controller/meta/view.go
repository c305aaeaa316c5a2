package meta

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// A view is a topic without partitions of its own: it is in the image like any other, and whoever asks for
// its partitions is given those of its source. What keeps logs, moves and counts them sees none.

// Source is the topic whose partitions t shows: another one for a view, t itself else.
func (i *Image) Source(t *Topic) *Topic {
	if t.IsView() {
		return i.TopicByID(t.ViewOf)
	}
	return t
}

// Views are the views of a topic.
func (i *Image) Views(of kafkaproto.TopicID) []*Topic {
	var all []*Topic
	for _, v := range i.views {
		if t := i.TopicByID(v); t.ViewOf == of {
			all = append(all, t)
		}
	}
	return all
}

func (r viewRecord) apply(i *Image) error {
	tid := kafkaproto.TopicID(r.ID)
	source := i.TopicByID(kafkaproto.TopicID(r.Source))
	switch {
	case CheckTopicName(r.Name) != nil || IsInternal(r.Name) || r.Name == ClusterMetadata:
		return fmt.Errorf("topic name %.260q", r.Name)
	case tid.IsZero() || i.TopicByID(tid) != nil || i.Topic(r.Name) != nil:
		return fmt.Errorf("topic %s with id %s already exists", r.Name, tid)
	case r.Version < 1 || source == nil || source.IsView():
		return fmt.Errorf("view %s at version %d of topic id %s", r.Name, r.Version, kafkaproto.TopicID(r.Source))
	}
	i.addTopic(&Topic{Name: r.Name, ID: tid, Version: r.Version, Config: r.Config, ViewOf: source.ID, author: r.Author, user: r.User})
	i.views = append(slices.Clone(i.views), tid)
	return nil
}

// isView tells by its settings whether a new topic is to be a view.
func isView(settings map[string]string) bool {
	return settings[config.ViewSource] != "" || settings[config.ViewFilter] != ""
}

// viewed checks a new view, and gives the partitions that it shows.
func (e *execution) viewed(t NewTopic, settings map[string]string) (partitions, error) {
	name := settings[config.ViewSource]
	source := e.image.Topic(name)
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(settings)), func(k string) bool {
		return k == config.ViewSource || k == config.ViewFilter
	})
	switch {
	case name == "":
		return nil, kafkaproto.Faultf(kerr.InvalidConfig, "A view needs %s, the name of its source topic.", config.ViewSource)
	case settings[config.ViewFilter] == "":
		return nil, kafkaproto.Faultf(kerr.InvalidConfig, "A view needs %s, such as header('region') = 'eu'.", config.ViewFilter)
	case len(others) > 0:
		return nil, kafkaproto.Faultf(kerr.InvalidConfig, "A view stores no records, so %s does not apply: set it "+
			"on the source, %s.", others[0], name)
	case IsInternal(t.Name):
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Topic %s is internal and cannot be a view.", t.Name)
	case source == nil:
		return nil, kafkaproto.Faultf(kerr.InvalidConfig, "The source of the view, topic %s, does not exist.", name)
	case e.image.Seeding(source):
		return nil, e.image.checkNotSeeding(source)
	case source.IsView():
		return nil, kafkaproto.Faultf(kerr.InvalidConfig, "Topic %s is a view itself: create a view of %s that combines both filters.",
			name, e.image.Source(source).Name)
	case len(t.Assignment) > 0:
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "A view uses the replicas of its source and accepts no replica assignment.")
	}
	count, factor := len(source.Partitions), len(source.Partitions[0].Target())
	if t.Partitions != -1 && int(t.Partitions) != count {
		return nil, kafkaproto.Faultf(kerr.InvalidPartitions, "A view has the partitions of its source: %s has %d; give "+
			"that number, or -1.", name, count)
	}
	if t.Replication != -1 && int(t.Replication) != factor {
		return nil, kafkaproto.Faultf(kerr.InvalidReplicationFactor, "A view has the replicas of its source: %s has %d; give "+
			"that number, or -1.", name, factor)
	}
	return source.Partitions, nil
}

// viewOr gives the record of a new topic, of a view the one that leaves the partitions to its source.
func (e *execution) viewOr(r topicRecord) Record {
	if !isView(r.Config) {
		r.ProducersFrom = e.producersFrom(r)
		r.Creation = e.creationOf(r.Name)
		return r
	}
	source := e.image.Topic(r.Config[config.ViewSource])
	return viewRecord{Name: r.Name, ID: r.ID, Version: r.Version, Config: r.Config, Source: id(source.ID), Author: r.Author, User: r.User}
}

// checkViewChange refuses what would make a view of a topic, or change what a view shows: its readers' offsets
// would no longer tell what they have seen.
func checkViewChange(t *Topic, next map[string]string) error {
	set, remove := difference(t.Config, next)
	if t.IsView() && len(set)+len(remove) > 0 {
		return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is a view: its settings cannot be changed. Create another "+
			"view with the new filter.", t.Name)
	}
	if isView(set) {
		return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s has records of its own and cannot become a view: create "+
			"another topic with %s=%s.", t.Name, config.ViewSource, t.Name)
	}
	return nil
}
