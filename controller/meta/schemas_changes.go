package meta

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// SchemasTopic is the topic to which the cluster writes the changes of its schema registry.
const SchemasTopic = "_sluice_schemas"

// VersionWith returns the newest live version of a subject that has an id, or else the newest soft-deleted one.
func (s *Schemas) VersionWith(subject string, id int32) (found SubjectVersion, ok bool) {
	for v := range treeFrom(s.uses, SubjectVersion{Subject: subject, ID: id}.use()) {
		if v.ID != id || v.Subject != subject {
			break
		}
		if !ok || !v.Deleted || found.Deleted {
			found, ok = *v, true
		}
	}
	return found, ok
}

// Bound returns the definition that an id is bound to, even a purged one, or nil.
func (s *Schemas) Bound(context string, id int32) *Schema {
	d, _ := treeGet(s.byID, schemaKey{context, id})
	return d
}

// With returns the state after the definitions, removals, updated versions and settings of a change, without the
// checks of a command. The definitions must have ids.
func (s *Schemas) With(c ChangeSchemas) (*Schemas, error) {
	img := Image{schemas: s}
	err := schemasRecord{Schemas: c.Schemas, Removed: c.Removed, Versions: c.Updated, Settings: c.Settings}.apply(&img)
	return img.schemas, err
}

// Since returns the change that turns an earlier state into s. Its cost depends on the size of the change, unless one
// of the states comes from a snapshot.
func (s *Schemas) Since(old *Schemas) ChangeSchemas {
	c := ChangeSchemas{Epoch: old.Epoch()}
	treeDiff(old.byID, s.byID, func(before, after **Schema) {
		if after != nil && (before == nil || (*before).Purged != (*after).Purged) {
			c.Schemas = append(c.Schemas, **after)
		}
	})
	treeDiff(old.versions, s.versions, func(before, after **SubjectVersion) {
		if after == nil {
			c.Removed = append(c.Removed, **before)
		} else if before == nil || **before != **after {
			c.Updated = append(c.Updated, **after)
		}
	})
	treeDiff(old.settings, s.settings, func(before, after *SubjectSettings) {
		if after == nil {
			c.Settings = append(c.Settings, SubjectSettings{Subject: before.Subject})
		} else if before == nil || *before != *after {
			c.Settings = append(c.Settings, *after)
		}
	})
	return c
}

// FollowEnded is the followed offset of a topic that has been replayed completely and is no longer followed.
const FollowEnded = -1

// FollowProblem describes the first record of the followed topic that the replay had to skip, or is "".
func (s *Schemas) FollowProblem() string { return s.counters.FollowProblem }

// follow returns the counters with a new position in a followed topic.
func (c schemaCounters) follow(topic kafkaproto.TopicID, offset int64, problem string) schemaCounters {
	if c.FollowedTopic != id(topic) || c.FollowProblem == "" {
		c.FollowProblem = problem
	}
	c.FollowedTopic, c.FollowedOffset = id(topic), offset
	return c
}

// promoteSchemas lets the registry take changes once a mirror of its topic is promoted. After a forced promotion the
// replay has yet to finish, and the source may have issued ids that did not arrive.
func (e *execution) promoteSchemas(links []*MirroredTopic, forced bool) error {
	counters := e.image.Schemas().counters
	isFollowed := func(link *MirroredTopic) bool {
		t := e.image.Topic(link.Name)
		return t != nil && (link.Name == SchemasTopic || id(t.ID) == counters.FollowedTopic)
	}
	at := slices.IndexFunc(links, isFollowed)
	if at < 0 || e.image.FeatureLevel() < feature.Level6 {
		return nil
	}
	t := e.image.Topic(links[at].Name)
	switch own := t.Name == SchemasTopic; {
	case own && !forced:
		counters = counters.follow(t.ID, FollowEnded, "")
	case own && id(t.ID) != counters.FollowedTopic:
		counters = counters.follow(t.ID, 0, "")
	}
	if forced {
		return e.skipSchemaIDs(counters)
	}
	counters.Epoch++
	e.emit(schemasRecord{Counters: counters})
	return nil
}
