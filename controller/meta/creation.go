package meta

import "github.com/sluicelog/sluice/kafkaproto/feature"

// Creation says when a topic began without records. Group coordinators compare it with the times at which a group had members.
type Creation struct {
	// Version is above that of each image before the creation, and not above that of any image with the topic.
	Version int64 `json:"version"`
	AtMs    int64 `json:"atMs"`
}

// Creation is nil for a topic that may have records from before its creation, because it was mirrored, restored or imported.
// It is also nil for a view, an internal topic, and one that was created below feature level 14.
func (t *Topic) Creation() *Creation { return t.creation }

func (e *execution) creationOf(name string) *Creation {
	copied := e.mirrors || !e.env.ImportedTopicID.IsZero()
	if copied || IsInternal(name) || e.image.FeatureLevel() < feature.Level14 {
		return nil
	}
	return &Creation{Version: e.image.version + 1, AtMs: e.env.NowMs}
}
