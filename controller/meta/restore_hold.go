package meta

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
)

// restoreHoldRecord creates, renews or removes a hold, which is a request to restore a topic. While any hold exists, the
// purges of deleted records are paused. The start of a restore removes a hold with the name of its new topic.
type restoreHoldRecord struct {
	// Name identifies the hold, and Topic is the name in the backup.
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

// RestoreHolds returns the version of each hold, by its name.
func (i *Image) RestoreHolds() map[string]int64 {
	versions := make(map[string]int64)
	for _, h := range i.topicRestores.holds {
		versions[h.Name] = h.Version
	}
	return versions
}

// KeptForRestore reports whether a restore uses the objects of a topic id, or a hold has paused all purges.
func (i *Image) KeptForRestore(topic kafkaproto.TopicID) bool {
	return len(i.topicRestores.holds) > 0 || i.RestoreUsing(topic) != nil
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
