package startup

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// recordedLevel returns the feature level that a data directory has seen finalized. An empty directory may join a
// cluster of any level, so it counts as the lowest.
func recordedLevel(dir string) feature.Level {
	text, _ := os.ReadFile(filepath.Join(dir, "sluice.format")) // The store reports an unreadable file.

	var level int
	if _, err := fmt.Sscanf(string(text), "version: %d", &level); err != nil || dir == "" {
		return feature.Base
	}
	return feature.Level(level)
}
