package meta

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// restoreHoldRecord creates, renews or removes a hold, which keeps objects while a command prepares the restore of a topic.
// The start of that restore removes it too.
type restoreHoldRecord struct {
	// Name is that of the new topic, and Topic that in the backup.
	Name  string `json:"name"`
	Topic string `json:"topic,omitempty"`
	// Version is that of the image before the record.
	Version int64 `json:"holdVersion,omitempty"`
	Removed bool  `json:"removed,omitempty"`
}

func (restoreHoldRecord) form() (string, int) { return "RESTORE_HOLD_RECORD", 0 }

func (r restoreHoldRecord) apply(i *Image) error {
	i.topicRestores.release(r.Name)
	if !r.Removed {
		i.topicRestores.holds = append(i.topicRestores.holds, r)
	}
	return nil
}

func (s *topicRestores) release(name string) {
	s.holds = slices.DeleteFunc(slices.Clone(s.holds), func(h restoreHoldRecord) bool { return h.Name == name })
}

// RestoreHolds returns the version of each hold, by the name of the topic whose restore it prepares.
func (i *Image) RestoreHolds() map[string]int64 {
	versions := make(map[string]int64)
	for _, h := range i.topicRestores.holds {
		versions[h.Name] = h.Version
	}
	return versions
}

// KeptForRestore reports whether a restore uses the objects of a topic id, or a hold keeps them. Each hold covers all
// deleted topics, because only the backups have their names.
func (i *Image) KeptForRestore(topic kafkaproto.TopicID) bool {
	covers := func(h restoreHoldRecord) bool {
		t := i.TopicByID(topic)
		return t == nil || t.Name == h.Topic
	}
	return i.RestoreUsing(topic) != nil || slices.ContainsFunc(i.topicRestores.holds, covers)
}

// changeHold ignores the removal of a hold that is gone, or that has been renewed since a version.
func (e *execution) changeHold(c ChangeTopicRestore) {
	version, held := e.image.RestoreHolds()[c.Next.Name]
	switch {
	case !c.Cancel && len(c.Next.Origins) > 0:
		e.emit(restoreHoldRecord{Name: c.Next.Name, Topic: c.Next.Origins[0], Version: e.image.version})
	case c.Cancel && held && (c.Next.Version == 0 || c.Next.Version == version):
		e.emit(restoreHoldRecord{Name: c.Next.Name, Removed: true})
	}
}
