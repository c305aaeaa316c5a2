package startup

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// recordedLevel returns the feature level that a data directory has seen finalized. An empty directory counts as that
// of a new cluster. If it joins an older one, the next start knows the level.
func recordedLevel(dir string) feature.Level {
	text, _ := os.ReadFile(filepath.Join(dir, "sluice.format")) // The store reports an unreadable file.

	var level int
	if _, err := fmt.Sscanf(string(text), "version: %d", &level); err != nil || dir == "" {
		return feature.Newest()
	}
	return feature.Level(level)
}
