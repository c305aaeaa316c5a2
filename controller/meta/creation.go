package meta

import "github.com/sluicelog/sluice/kafkaproto/feature"

// creation says when a topic began without records. Group coordinators compare it with the times at which a group had members.
type creation struct {
	// Version is above that of each image before the creation, and not above that of any image with the topic.
	Version int64 `json:"version"`
	AtMs    int64 `json:"atMs"`
}

// Creation returns the metadata version and the time at which a topic began empty. They are not known for one that was
// mirrored, restored, imported or created below feature level 14, nor for a view or an internal topic.
func (t *Topic) Creation() (version, atMs int64, known bool) {
	if t.creation == nil {
		return 0, 0, false
	}
	return t.creation.Version, t.creation.AtMs, true
}

func (e *execution) creationOf(name string) *creation {
	copied := e.mirrors || !e.env.ImportedTopicID.IsZero()
	if copied || IsInternal(name) || e.image.FeatureLevel() < feature.Level14 {
		return nil
	}
	return &creation{Version: e.image.version + 1, AtMs: e.env.NowMs}
}
