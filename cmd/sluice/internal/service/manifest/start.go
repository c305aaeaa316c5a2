package manifest

import (
	"fmt"

	"github.com/sluicelog/sluice/controller/config"
)

// The settings that a broker applies at start.
const (
	FileKey      = "sluice.apply.file"
	TopicsKey    = "sluice.create.topics"
	separatorKey = "sluice.create.topics.separator"
)

// FromSettings returns what a broker's settings declare, or nil. An invalid topic list is returned as ignored, and left
// out of the file.
func FromSettings(s *config.Static) (f *File, ignored, err error) {
	path, list := s.Get(FileKey), s.Get(TopicsKey)
	if path == "" && list == "" {
		return nil, nil, nil
	}
	if f = new(File); path != "" {
		if f, err = Load(path); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", FileKey, err)
		}
	}
	extended := *f
	if ignored = extended.addTopics(list, s.Get(separatorKey)); ignored != nil {
		return f, ignored, nil
	}
	return &extended, nil, nil
}
